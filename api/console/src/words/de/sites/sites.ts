import type { Words } from '../../en';
import { many } from '../counts';

export const sites: Words['sites'] = {
  site: 'Standort',
  source: 'Quelle',
  targets: 'Standorte mit Replikaten dieses Clusters',
  noTarget: 'Kein Standort hat Replikate dieses Clusters.',
  noTargetHelp:
    'Ein Standort ist ein anderer Palisade-Cluster, der Ihre Server übernehmen kann, wenn dieser verloren ist. Erstellen Sie dort eine Einladung, und fügen Sie den Standort dann hier hinzu.',
  sources: 'Quellen, die ihre Replikate hierher senden',
  noSource: 'Kein anderer Cluster sendet seine Replikate hierher.',
  noSourceHelp: 'Laden Sie einen ein, damit dieser Cluster sein Standort wird.',
  onlyAllCustomers: 'Die Standorte sehen nur Benutzer mit Zugang zu allen Kunden.',
  trail: 'Pfad dieser Seite',
  roles: { target: 'Hat Replikate dieses Clusters', source: 'Sendet ihre Replikate hierher' },
  states: {
    connected: 'Verbunden',
    unreachable: 'Antwortet nicht',
    invited: 'Eingeladen',
    paired: 'Gekoppelt',
    unpaired: 'Nicht gekoppelt',
  },
  parts: { overview: 'Übersicht', replication: 'Replikationsaufträge', points: 'Wiederherstellungspunkte' },
  address: 'Adresse',
  newest: 'Neuester Wiederherstellungspunkt',
  noneYet: 'noch keiner',
  space: 'Platz',
  noQuota: (used) => `${used}, ohne Kontingent`,
  takenOver: (n) => `${many(n, 'Server', 'Server')} übernommen`,
  silentSince: (site, time) => `${site} antwortet seit ${time} nicht.`,
  waitsUntil: (time) =>
    `Die Einladung gilt bis ${time}. Fügen Sie mit ihr im anderen Cluster diesen Standort hinzu.`,
  unpaired: 'Diese Quelle kann keine Replikate senden. Laden Sie sie dafür erneut ein.',

  add: 'Standort hinzufügen',
  addHelp: 'Erstellen Sie zuerst am Standort eine Einladung, in seiner Konsole unter Standorte.',
  targetName: 'Der Name des Standorts in diesem Cluster. Kleinbuchstaben, Ziffern und Bindestriche.',
  invitation: 'Einladung',
  invitationHint: 'Sie beginnt mit S1. und gilt einmal.',
  invitationMissing: 'Fügen Sie die Einladung ein, die der Standort erstellt hat.',
  pairing: 'Koppelt…',
  pairAgain: 'Erneut koppeln',
  paired: (name) =>
    `${name} ist gekoppelt. Legen Sie einen Replikationsauftrag an, um Replikate dorthin zu senden.`,

  invite: 'Quelle einladen',
  inviteAgain: 'Erneut einladen',
  inviteHelp:
    'Mit der Einladung kann ein anderer Cluster Replikate seiner Server hierher senden. Mehr kann er in diesem Cluster nicht tun.',
  inviteAgainHelp: (name) =>
    `Der jetzige Schlüssel von ${name} gilt nicht mehr, bis die Quelle erneut gekoppelt ist. Ihre Wiederherstellungspunkte bleiben.`,
  known: (name) =>
    `${name} gibt es schon. Wählen Sie einen anderen Namen, oder koppeln Sie auf der Seite von ${name} erneut.`,
  makeInvitation: 'Einladung erstellen',
  sourceName: 'Der Name des anderen Clusters in diesem. Kleinbuchstaben, Ziffern und Bindestriche.',
  quota: 'Kontingent',
  quotaHint: 'Der größte Platz für seine Replikate, etwa 500G. Leer: kein Kontingent.',
  keepDays: 'Aufbewahrung in Tagen',
  keepDaysHint:
    'So lange bleibt der erste Wiederherstellungspunkt jedes Tages, auch wenn ein Eindringling in der Quelle ihn entfernen will.',
  receiver: 'Empfangender Host',
  usualHost: 'Dieser Host',
  reachedAt: 'Adresse für die Quelle',
  reachedAtHint:
    'HOST:PORT, wenn die Quelle den Cluster-Port des Hosts über NAT erreicht. Leer: die Cluster-Adresse des Hosts.',
  invitationFor: (name) => `Einladung für ${name}`,
  invitationHelp: (time) =>
    `Öffnen Sie im anderen Cluster Standorte, wählen Sie Standort hinzufügen, und fügen Sie diesen Text ein. Er gilt einmal, bis ${time}. Behandeln Sie ihn wie ein Passwort.`,

  removeTarget:
    'Die Kopplung endet, und dieser Cluster sendet keine Replikate mehr. Der Standort behält die Wiederherstellungspunkte, die er hat.',
  removeSource:
    'Die Kopplung endet, und die Quelle kann keine Replikate mehr senden. Übernommene Server bleiben hier.',
  withPoints: (n) =>
    `Auch ${many(n, 'Wiederherstellungspunkt', 'Wiederherstellungspunkte')} endgültig entfernen`,
  pointsKept: (name, n) =>
    `${name} ist nicht mehr gekoppelt und bleibt mit ${many(n, 'Wiederherstellungspunkt', 'Wiederherstellungspunkten')} in der Liste.`,

  noServers: {
    target: 'Kein Auftrag repliziert einen Server zu diesem Standort.',
    source: 'Noch ist kein Wiederherstellungspunkt angekommen.',
  },
  noServersHelp: {
    target: 'Legen Sie einen Replikationsauftrag an, um Replikate dorthin zu senden.',
    source: 'Ihre Server erscheinen hier nach dem ersten Lauf eines Replikationsauftrags der Quelle.',
  },
  runs: 'Läuft',
  runsHere: 'In diesem Cluster',
  runsAt: (cluster) => `In ${cluster}`,
  runsHereAs: (name) => `Hier, als ${name}`,
  standsBy: 'Nicht hier',
  wouldLose: (what) => `käme ohne ${what}`,
  sourceStates: {
    stopped: 'An seiner Quelle gestoppt',
    suspended: 'An seiner Quelle gesperrt',
    deleted: 'An seiner Quelle gelöscht',
  },
  failBackTo: 'Auf den Host',
  ownHost: 'Sein eigener, oder ein anderer, wenn der ausgefallen ist',
  points: (n) => many(n, 'Wiederherstellungspunkt', 'Wiederherstellungspunkte'),
  lastRestoreTest: 'Letzter Restore-Test',
  restoreTest: 'Restore-Test',
  testAll: 'Alle testen',
  restoreTestHelp:
    'Ein Restore-Test startet den neuesten Wiederherstellungspunkt ohne Netz, sieht nach, ob er antwortet, und entfernt ihn wieder. Die Quelle bleibt unberührt.',
  takeOverThere:
    'Restore-Tests und Übernahmen starten Sie am Standort, in seiner eigenen Konsole. So gelingen sie auch, wenn dieser Cluster verloren ist.',
  failBackThere: 'Um Server zurückzugeben, öffnen Sie in der Quelle Standorte und wählen Zurückschalten.',

  takeOver: 'Übernehmen',
  takeOverAll: 'Alle übernehmen',
  takeOverFrom: (source) => `Von ${source} übernehmen`,
  startsFrom: (time) => `startet mit dem Stand von ${time}`,
  mustBeOff: (source) => `Die Server müssen in ${source} ausgeschaltet sein.`,
  mustBeOffHelp:
    'Dieser Cluster kann das nicht prüfen. Laufen sie dort noch, läuft jeder zweimal: Telefone und Netzbetreiber erreichen den einen oder den anderen, und beide Datenstände lassen sich nicht zusammenführen.',
  loses:
    'Was danach geschrieben wurde, fehlt hier. Die Sperren und die Erlaubnisliste der Quelle gelten ab jetzt auch hier.',
  isOff: (source) => `Ich weiß, dass sie in ${source} aus sind`,
  confirmOff: 'Bestätigen Sie, dass die Server in der Quelle ausgeschaltet sind.',
  mapFirst: (networks) =>
    `Server in diesen Netzen lassen sich erst übernehmen, wenn Sie die Netze zuordnen: ${networks}.`,

  failBack: 'Zurückschalten',
  failBackAll: 'Alle zurückschalten',
  failBackFrom: (site) => `Von ${site} zurückschalten`,
  failBackHelp: (site) =>
    `Jeder Server läuft in ${site} weiter, während seine Änderungen geholt werden. Dann stoppt er dort, was seine Gespräche beendet, und startet hier mit allem, was am Standort geschrieben wurde.`,
  leftBehind: 'Die Daten, die er hier hatte, bleiben als Snapshot „left-behind-…“ erhalten.',
  runsServers: (site, n) => `${site} hat ${many(n, 'Server', 'Server')} dieses Clusters übernommen.`,
  runsServersHelp: 'Hier starten sie erst wieder, wenn Sie sie zurückschalten.',

  begun: (n) => `${many(n, 'Aufgabe', 'Aufgaben')} begonnen.`,
  skipped: 'Diese Server wurden ausgelassen:',
  changed:
    'Diese Server weichen von der Quelle ab. Teilen Sie ihren Telefonen und Netzbetreibern eine neue Adresse mit.',
  formerName: (name) => `Dort heißt er ${name}.`,
  formerMac: (mac) => `Er hat eine neue MAC-Adresse, weil ${mac} hier belegt ist.`,
  formerAddresses: (addresses) => `Er hat ${addresses} nicht mehr.`,
  allowed: (n) => `Die Erlaubnisliste hat für 30 Tage ${many(n, 'Eintrag', 'Einträge')} der Quelle.`,
  notAllowed: 'Ein Teil der Erlaubnisliste der Quelle fehlt hier:',

  networks: 'Netze',
  networksHelp:
    'Bei einer Übernahme kommt ein Server in das zugeordnete Netz. In einem anderen Bereich behält er den hinteren Teil seiner Adresse, wenn der frei ist.',
  noNetworks: 'Noch ist kein Netz bekannt.',
  atSource: 'In der Quelle',
  here: 'In diesem Cluster',
  unmapped: 'Nicht zugeordnet',
  map: 'Zuordnen',
  mapNetwork: 'Netz zuordnen',
  unmap: 'Zuordnung lösen',
  theirNetwork: 'Netz in der Quelle',
  ownNetwork: 'Netz in diesem Cluster',
  networkMissing: 'Geben Sie den Namen ein, den das Netz in der Quelle hat.',
  noOwnNetwork: 'Dieser Cluster hat noch kein Netz. Legen Sie zuerst eines an:',
  mapped: (remote, local) => `${remote} ist ${local} zugeordnet.`,
  unmappedNow: (remote) => `${remote} ist nicht mehr zugeordnet.`,

  noPoints: 'Es gibt noch keinen Wiederherstellungspunkt.',
  heldUntil: 'Geschützt bis',
  heldHelp:
    'Bis dahin kann die Quelle einen Wiederherstellungspunkt weder entfernen noch verdrängen. Die neuesten bleiben länger, so viele, wie der Auftrag behält.',
};
