import type { Words } from '../../en';
import { count } from '../counts';

const verb = (n: number, one: string, several: string): string => (n === 1 ? one : several);

export const alerts: Words['alerts'] = {
  title: 'Zu erledigen',
  none: 'Nichts zu tun',
  noneHelp: 'Kein Alarm ist offen.',
  noOther: 'Sonst ist nichts zu tun',
  all: (n) => (n === 0 ? 'Alle Alarme' : `Alle Alarme (${count.format(n)} offen)`),
  open: (n) => `${count.format(n)} offen`,
  searchHint: 'Server, Kunde, Host oder Text',
  failed: 'Die Alarme konnten nicht geladen werden.',
  list: 'Alarme',
  more: (n) => `${count.format(n)} weitere`,
  poolOf: (pool, host) => `${pool} von ${host}`,
  customer: (name) => `Kunde ${name}`,
  since: (time) => `seit ${time}`,
  details: 'Einzelheiten auf Englisch',
  severities: { critical: 'Kritisch', warning: 'Warnung', notice: 'Hinweis' },
  kinds: {
    'host-inactive': [
      (host) => `${host} ist ausgefallen.`,
      'Bringen Sie ihn zurück, oder lassen Sie einen anderen Host seine Server übernehmen. Ist er nur abgeschnitten, behält er seine Sperren.',
    ],
    'engines-down': [
      (hosts) => `Der Engine-Dienst von ${hosts} antwortet nicht.`,
      'Server lassen sich dort weder starten noch stoppen oder prüfen. Starten Sie den Dienst auf dem Host.',
    ],
    'failover-held': [
      (host) => `Der Failover von Servern auf ${host} beginnt nicht von selbst.`,
      'Bringen Sie den Host zurück, oder übernehmen Sie sie.',
    ],
    'host-stalled': [
      (hosts, n) => `${hosts} ${verb(n, 'hängt', 'hängen')}.`,
      'Der Host antwortet, kann aber weder sein Log schreiben noch seine Leases erneuern. Replizierte Server ohne Fencing durch das Gateway trennt er daher vom Netz (Self-Fencing). Prüfen Sie seine Platte.',
    ],
    'uplink-down': [
      (hosts) => `Ein Uplink von ${hosts} ist ausgefallen.`,
      'Telefone erreichen seine Server in diesem Netz nicht. Die Seite Netze nennt die Ursache. Beheben Sie sie, oder verschieben Sie die Server.',
    ],
    'fence-unheard': [
      (hosts, n) =>
        `${hosts} ${verb(n, 'hat', 'haben')} im Netz der Telefone keinen Kontakt zu einem Ersatzhost.`,
      'Das Gateway hält die Server daher nicht im Netz. Lassen Sie am Switch Broadcasts zwischen den Hosts zu.',
    ],
    'tunnel-down': [
      (hosts) => `Ein Tunnel von ${hosts} ist ausgefallen.`,
      'Server dort erreichen die eines anderen Hosts nicht. Öffnen Sie die UDP-Ports 4787 bis 4789 zwischen den Hosts.',
    ],
    'tunnel-exposed': [
      (hosts) => `Ein Tunnel von ${hosts} ist unverschlüsselt.`,
      'Andere können unterwegs Gespräche mithören. Die Seite der Netze nennt, was dem Host fehlt.',
    ],
    'route-missing': [
      (hosts, n) => `${hosts} ${verb(n, 'kann', 'können')} die Adressen eines Netzes nicht routen.`,
      'Telefone würden einen Server dort nicht erreichen. Installieren Sie den Hook des Netzes, oder prüfen Sie die BGP-Sitzung.',
    ],
    'host-disk-nearly-full': [
      (hosts) => `Die Platte von ${hosts} ist fast voll.`,
      'Schaffen Sie Platz auf der Platte des Datenverzeichnisses, bevor der Host sein Log nicht mehr schreiben kann.',
    ],
    'host-disk-full': [
      (hosts) => `Die Platte von ${hosts} ist voll.`,
      'Der Host kann sein Log nicht schreiben. Schaffen Sie Platz auf der Platte des Datenverzeichnisses.',
    ],
    'drain-stuck': [
      (hosts) => `Die Räumung von ${hosts} stockt.`,
      'Ein Server ist nicht umgezogen. Schaffen Sie Platz oder beheben Sie den Fehler, und räumen Sie erneut.',
    ],
    'firewall-failing': [
      (hosts) => `Die Firewall von ${hosts} lehnt Änderungen ab.`,
      'Sperren erreichen den Kernel dort nicht.',
    ],
    'not-dropping': [
      (hosts, n) => `${hosts} ${verb(n, 'beobachtet', 'beobachten')} nur.`,
      'Angriffe werden dort aufgezeichnet, aber nicht blockiert.',
    ],
    'no-sensor': [
      (hosts, n) => `${hosts} ${verb(n, 'sieht', 'sehen')} keinen Verkehr.`,
      'Kein Angriff fällt dort auf. Prüfen Sie die Netzwerkgeräte in der Konfiguration des Hosts.',
    ],
    unprotected: [
      (hosts) => `Eine Telefonanlage hinter ${hosts} ist nicht geschützt.`,
      'Vielleicht umgehen ihre Pakete die Firewall. Prüfen Sie die Netzwerkgeräte in der Konfiguration des Hosts. An einem Mirror-Port kann ein Host nicht sperren.',
    ],
    untested: [
      (hosts) => `Der Schutz durch ${hosts} hat keinen Test bestanden.`,
      'Lassen Sie die anderen Hosts auf den SIP-Port der Anlagen, und testen Sie neu.',
    ],
    countries: [
      (hosts) => `Die Länderdatenbank von ${hosts} fehlt oder ist veraltet.`,
      'Regeln für Länder sperren vielleicht zu wenig oder die falschen Adressen.',
    ],
    'task-failing': [(hosts) => `Eine Hintergrundaufgabe von ${hosts} schlägt fehl.`, ''],
    clock: [(hosts) => `Das Log geht der Uhr von ${hosts} voraus.`, 'Prüfen Sie die Uhren aller Hosts.'],
    secrets: [
      (hosts) => `Geheime Dateien von ${hosts} stehen anderen offen.`,
      'Nur ihr Eigentümer sollte sie lesen dürfen.',
    ],
    webhook: [(hosts, n) => `${hosts} ${verb(n, 'erreicht', 'erreichen')} den Webhook nicht.`, ''],
    reports: [(hosts) => `Die HEP-Spiegelung ist auf ${hosts} aus.`, ''],
    tls: [
      (hosts, n) => `${hosts} ${verb(n, 'sieht', 'sehen')} TLS ohne HEP-Spiegelung.`,
      'Angriffe und Telefone in TLS sind nur zu sehen, wenn die Telefonanlage SIP über HEP spiegelt.',
    ],
    ports: [
      (hosts, n) => `${hosts} ${verb(n, 'sieht', 'sehen')} SIP auf einem Port, der nicht überwacht wird.`,
      'Nehmen Sie den Port in die SIP-Ports auf.',
    ],
    'no-reports': [
      (hosts) => `Keine Telefonanlage spiegelt SIP über HEP an ${hosts}.`,
      'Prüfen Sie, wohin die Telefonanlagen ihre HEP-Pakete senden.',
    ],
    version: [(hosts, n) => `${hosts} ${verb(n, 'ist', 'sind')} noch nicht aktualisiert.`, ''],
    twin: [(hosts) => `Ein zweiter Host hat die Identität von ${hosts}.`, 'Stoppen Sie einen der beiden.'],

    'server-silent': [
      (names, n) => `${names} ${verb(n, 'antwortet', 'antworten')} nicht.`,
      'Telefone können sich weder registrieren noch anrufen. Meist hilft ein Neustart.',
    ],
    'server-keeps-ending': [
      (names, n) => `${names} ${verb(n, 'bricht', 'brechen')} immer wieder ab.`,
      'Die Seite eines Servers nennt die Ursache und seine letzte Ausgabe.',
    ],
    'server-paused': [
      (names, n) => `${names} ${verb(n, 'ist', 'sind')} pausiert.`,
      'Eine VM läuft von selbst weiter, sobald ihr Pool wieder Platz hat oder ihr Gastagent sie aufgetaut hat.',
    ],
    'server-failed': [
      (names, n) => `${names} ${verb(n, 'ist', 'sind')} ausgefallen.`,
      'Die Seite eines Servers nennt den Grund.',
    ],
    'server-off-network': [
      (names, n) => `${names} ${verb(n, 'ist', 'sind')} nicht im Netz.`,
      'Telefone können sich weder registrieren noch anrufen. Die Seite eines Servers nennt den Grund.',
    ],
    'address-conflict': [
      (names) => `Ein anderes Gerät antwortet für eine Adresse von ${names}.`,
      'Anrufe können beim falschen Gerät ankommen. Geben Sie einem der beiden eine andere Adresse.',
    ],
    'address-unreachable': [
      (names, n) => `${names} ${verb(n, 'ist', 'sind')} nicht erreichbar.`,
      'Eine Adresse führt nicht zu ihrem Server. Die Seite eines Servers nennt den Grund.',
    ],
    'forwards-lost': [
      (names, n) => `${names} ${verb(n, 'hat', 'haben')} Weiterleitungen verloren.`,
      'Telefone erreichen diese Ports nicht. Stellen Sie die Weiterleitungen auf der Seite des Servers wieder her, oder verwerfen Sie den Alarm.',
    ],
    'certificate-name-lost': [
      (names) => `Das Zertifikat von ${names} wird für einen früheren Namen nicht erneuert.`,
      'Fügen Sie den Namen wieder hinzu, wenn er dorthin führen soll, oder verwerfen Sie den Alarm.',
    ],
    'certificate-expired': [
      (names) => `Das Zertifikat von ${names} ist abgelaufen.`,
      'Browser und Telefone über TLS lehnen es ab. Die Liste der Zertifikate nennt den Grund.',
    ],
    'certificate-failing': [
      (names) => `Das Zertifikat von ${names} wird nicht erneuert oder nicht benutzt.`,
      'Die Liste der Zertifikate nennt den Grund und die verbleibende Zeit.',
    ],
    'ca-ending': [
      () => 'Die CA des Clusters läuft innerhalb eines Jahres ab.',
      'Ersetzen Sie sie mit palisade cluster authority rotate.',
    ],
    'network-split': [
      (names, n) => `${names} ${verb(n, 'ist', 'sind')} von Servern desselben Netzes getrennt.`,
      'Das Netz endet an jedem Host. Verbinden Sie die Hosts, oder ziehen Sie die Server auf einen Host um.',
    ],
    'server-disk-nearly-full': [
      (names) => `Die Platte von ${names} ist fast voll.`,
      'Löschen Sie Dateien im Server, etwa Aufnahmen und Logs, oder vergrößern Sie seine Platte.',
    ],
    'server-disk-full': [
      (names) => `Die Platte von ${names} ist voll.`,
      'Registrierungen und Voicemail können fehlschlagen. Löschen Sie Dateien im Server, oder vergrößern Sie seine Platte.',
    ],
    'server-emergency-mode': [
      (names, n) => `${names} ${verb(n, 'ist', 'sind')} im Notfallmodus gestartet.`,
      'Kein Dienst läuft. Die Ausgabe des Servers zeigt den Fehler; oft ist es eine Zeile in /etc/fstab.',
    ],
    'out-of-memory': [
      (names) => `In ${names} wurde ein Programm wegen Speichermangels beendet.`,
      'Sorgen Sie dafür, dass es wieder läuft, und geben Sie dem Server mehr Arbeitsspeicher.',
    ],
    'update-failed': [
      (names) => `Die Aktualisierung von ${names} ist fehlgeschlagen.`,
      'Die Aktion wurde angehalten. Die Liste der Server zeigt sie mit der Ausgabe jedes Servers.',
    ],
    'test-call-failed': [
      (names) => `Der Testanruf bei ${names} ist fehlgeschlagen.`,
      'Prüfen Sie Wählplan und RTP-Ports. Die Einstellungen des Servers zeigen den Grund und wiederholen den Anruf.',
    ],
    'processes-near-limit': [
      (names, n) => `${names} ${verb(n, 'hat', 'haben')} die Höchstzahl an Prozessen fast erreicht.`,
      'Finden Sie heraus, was so viele startet, oder erhöhen Sie die Grenze.',
    ],
    'processes-at-limit': [
      (names, n) => `${names} ${verb(n, 'hat', 'haben')} die Höchstzahl an Prozessen erreicht.`,
      'Kein Prozess oder Thread kann starten; Anrufe können fehlschlagen. Beenden Sie einige, oder erhöhen Sie die Grenze.',
    ],
    'no-copy': [
      (names) => `Von ${names} fehlt ein Replikat oder eine Sicherung.`,
      'Ohne sie lässt sich ein Server weder übernehmen noch wiederherstellen. Prüfen Sie seine Aufträge.',
    ],
    'late-copy': [
      (names) => `Die Replikation oder Sicherung von ${names} ist überfällig.`,
      'Bei einer Übernahme oder Wiederherstellung ginge mehr verloren, als das Intervall des Auftrags erlaubt.',
    ],
    'check-failed': [
      (names) => `Ein Restore-Test von ${names} ist fehlgeschlagen.`,
      'Der Wiederherstellungspunkt oder die Sicherung startete nicht oder antwortete nicht auf SIP.',
    ],
    'ports-unguarded': [
      (names) => `Die Regeln für eingehende Ports sind nicht in Kraft: ${names}.`,
      'Geschlossene Ports können offen sein. Der Host braucht nftables und Linux 5.16 oder neuer.',
    ],
    'packets-filtered': [
      (names, n) =>
        `${names} ${verb(n, 'sendet', 'senden')} Pakete, die der Anti-Spoofing-Filter nicht erlaubt.`,
      'Erlauben Sie sie, wenn sie gewollt sind. Andernfalls wurde vielleicht in den Server eingebrochen.',
    ],
    'filter-observed': [
      (names) => `Der Anti-Spoofing-Filter beobachtet nur: ${names}.`,
      'Bis sein Filter an ist, kann ein Server mit den Adressen seiner Nachbarn senden.',
    ],
    'phones-gone': [
      (names) => `Alle Telefone eines Büros von ${names} sind weg.`,
      'Sie registrieren sich nicht mehr. Prüfen Sie Strom und Internetanschluss des Büros.',
    ],
    'audio-office': [
      (names) => `Anrufe eines Büros von ${names} klingen schlecht.`,
      'Prüfen Sie Netz und Internetanschluss des Büros.',
    ],
    'audio-carrier': [
      (names) => `Anrufe über einen Netzbetreiber von ${names} klingen schlecht.`,
      'Senden Sie ihm die Messwerte eines gestörten Anrufs.',
    ],
    'audio-server': [
      (names) => `Anrufe klingen wegen ${names} schlecht.`,
      'Prüfen Sie die Grenzen des Servers und die Last seines Hosts.',
    ],
    'audio-uplink': [
      (hosts) => `Anrufe klingen wegen des Uplinks von ${hosts} schlecht.`,
      'Prüfen Sie ihn auf Verluste und Überlast.',
    ],
    'toll-fraud': [
      (names) => `Anrufe bei ${names} sehen nach Gebührenbetrug aus.`,
      'Sind sie nicht gewollt, stoppen Sie sie. Ändern Sie dann das Passwort, oder schließen Sie die Lücke.',
    ],
    'phones-not-back': [
      (names) => `Telefone von ${names} haben sich seit dem Start nicht registriert.`,
      'Bis zur nächsten Registrierung sind sie nicht erreichbar. Die Seite des Servers nennt ihre Büros; ein Neustart der Telefone hilft.',
    ],
    'phones-blocked': [
      (names) => `Telefone von ${names} stehen hinter einer gesperrten Adresse.`,
      'Bis zur Freigabe können sie sich weder registrieren noch anrufen. Die Sperre kann in den eigenen Listen des Kunden stehen.',
    ],
    'trunk-unregistered': [
      (names) => `Ein Trunk von ${names} registriert sich nicht.`,
      'Anrufe von außen kommen nicht an. Prüfen Sie den Trunk in der Telefonanlage und sein Konto beim Netzbetreiber.',
    ],
    'registrations-failing': [
      (names) => `Registrierungen bei ${names} schlagen fehl.`,
      'Der Fehler liegt in der Telefonanlage. Prüfen Sie ihr Log, ihre Datenbank und ihre Platte.',
    ],
    'calls-failing': [
      (names) => `Anrufe bei ${names} schlagen fehl.`,
      'Der Fehler liegt in der Telefonanlage. Prüfen Sie ihre Trunks, ihren Wählplan und ihr Log.',
    ],
    'carrier-failing': [
      (names) => `Ein Netzbetreiber von ${names} lehnt Anrufe ab oder antwortet nicht.`,
      'Fragen Sie den Netzbetreiber nach einer Störung sowie nach Konto und Guthaben.',
    ],
    'system-silent': [
      (names, n) => `${names} ${verb(n, 'antwortet', 'antworten')} nicht.`,
      'Die Telefone bekommen keine Antwort. Sehen Sie nach der Telefonanlage selbst.',
    ],

    'pool-nearly-full': [
      (pools) => `Der Pool ${pools} ist voll oder fast voll.`,
      'Seine Server können vielleicht nicht mehr schreiben. Schaffen Sie Platz, oder ziehen Sie einen Server in einen anderen Pool um.',
    ],
    'pool-disk-failing': [
      (pools) => `Eine Platte des Pools ${pools} fehlt oder hat Fehler.`,
      'Tauschen Sie sie aus, bevor eine weitere ausfällt.',
    ],
    'pool-unmirrored': [
      (pools) => `Ein Teil des Pools ${pools} liegt nur auf einer Platte.`,
      'Warten Sie, bis er wieder gespiegelt ist. Prüfen Sie einen Pool, den Sie selbst angelegt haben.',
    ],
    'pool-metadata-full': [
      (pools) => `Dem Pool ${pools} geht der Platz für Metadaten aus.`,
      'Prüfen Sie ihn; das packt seine Daten auch dichter.',
    ],
    'pool-unscrubbed': [
      (pools) => `Die Prüfung des Pools ${pools} ist fehlgeschlagen.`,
      'Prüfen Sie ihn von Hand.',
    ],
    'pool-damaged': [
      (pools) => `Der Pool ${pools} hat Dateien, die nicht lesbar sind.`,
      'Holen Sie sie aus einer Sicherung oder einem Wiederherstellungspunkt zurück, und prüfen Sie den Pool.',
    ],
    'pool-read-only': [
      (pools) => `Der Pool ${pools} ist nur lesbar.`,
      'Seine Server können nicht schreiben. Prüfen Sie die Platte darunter, und ob sie voll ist.',
    ],
    'ceph-down': [
      (pools) => `Ceph nimmt für den Pool ${pools} keine Daten an.`,
      'Es stockt, ist voll oder nicht erreichbar. Die Server warten auf ihrem Host und laufen mit Ceph weiter.',
    ],
    'pool-gone': [
      (pools) => `Der Pool ${pools} ist verschwunden.`,
      'Hängen Sie ihn wieder ein, oder lassen Sie einen anderen Host seine Server übernehmen.',
    ],

    'run-failed': [
      (jobs) => `Der letzte Lauf von ${jobs} hatte Fehler.`,
      'Mindestens ein Server hat keinen neuen Wiederherstellungspunkt oder keine neue Sicherung, oder sein Restore-Test schlug fehl.',
    ],
    'slow-link': [
      (jobs) => `Die Leitung von ${jobs} ist langsam.`,
      'Sie schafft weniger als 25 Mbps; Läufe werden vielleicht nicht rechtzeitig fertig.',
    ],
    'job-empty': [
      (jobs, n) => `${jobs} ${verb(n, 'hat', 'haben')} keinen Server.`,
      'Nehmen Sie einen Server in den Auftrag auf, oder entfernen Sie den Auftrag.',
    ],
    'cycle-too-short': [
      (jobs) => `Das Intervall von ${jobs} ist zu kurz.`,
      'Läufe fallen aus, weil der vorige noch arbeitet.',
    ],
    'site-unreachable': [
      (site) => `Der Standort ${site} antwortet nicht.`,
      'Die Replikation dorthin steht still. Prüfen Sie den Standort und die Leitung dorthin.',
    ],
    'server-stranded': [
      (names, n) =>
        `${names} ${verb(n, 'läuft', 'laufen')} nirgends, weil ${verb(n, 'sein', 'ihr')} Host entfernt wurde.`,
      'Lassen Sie diesen Host ausgeschaltet. Übernehmen Sie den Server, oder stellen Sie ihn aus einer Sicherung wieder her.',
    ],
    'left-behind': [
      (names, n) =>
        `${names} ${verb(n, 'hat', 'haben')} Daten zurückgelassen, die die letzten Änderungen enthalten können.`,
      'Stellen Sie diese Daten ohne Netz wieder her, um sie anzusehen, oder entfernen Sie sie.',
    ],
    'pool-awaited': [
      (pools) => `Einem neu installierten Host fehlt sein Pool ${pools}.`,
      'Seine Server, Replikate und Sicherungen liegen in diesem Pool. Nehmen Sie ihn unter Speicher auf, oder führen Sie auf dem Host palisade setup aus.',
    ],
    'ceph-orphans': [
      () => 'In Ceph liegen frühere Daten von Servern, aber kein Host hat ihren Pool.',
      'Fügen Sie den Pool unter Speicher einem Host hinzu; damit kommen auch die Snapshots zurück. Wenn Sie diesen Alarm verwerfen, werden die Daten vergessen und bleiben in Ceph.',
    ],
    'trunks-off': [
      (server) => `Die Trunks von ${server} sind aus.`,
      'Schalten Sie sie ein, sobald kein anderer Server seine Konten benutzt.',
    ],
    'calls-stopped': [
      (server) => `Anrufe von ${server} zu einigen Zielen sind noch gestoppt.`,
      'Eine Welle von Anrufen hat sie gesperrt. Erlauben Sie sie, wenn sie gewollt sind oder die Lücke geschlossen ist.',
    ],
    'numbers-unreadable': [
      (names) => `Die Nummern, die ${names} wählt, sind nicht lesbar.`,
      'Solche Anrufe können teuer sein, ohne gestoppt zu werden. Setzen Sie das Heimatland oder das Präfix des Trunks.',
    ],
    'site-took-over': [
      (site) => `Der Standort ${site} betreibt Server dieses Clusters.`,
      'Hier starten sie erst wieder, wenn Sie sie zurückschalten.',
    ],
    'site-late': [
      (source) => `Die Quelle ${source} sendet keine Wiederherstellungspunkte.`,
      'Eine Übernahme verlöre mehr als zwei Tage. Prüfen Sie dort die Replikationsaufträge.',
    ],
    'site-nearly-full': [
      (source) => `Das Kontingent der Quelle ${source} ist fast aufgebraucht.`,
      'Erhöhen Sie es, oder lassen Sie die Quelle hier weniger Wiederherstellungspunkte behalten.',
    ],
    'site-full': [
      (source) => `Das Kontingent der Quelle ${source} ist aufgebraucht.`,
      'Neue Wiederherstellungspunkte werden abgelehnt. Erhöhen Sie das Kontingent, oder lassen Sie die Quelle hier weniger Wiederherstellungspunkte behalten.',
    ],
    'repository-failing': [
      (datasets) => `Das Repository von ${datasets} ist gestört.`,
      'Es ist beschädigt oder lässt sich nicht öffnen oder aufräumen. Sein Dataset zeigt die Ursache.',
    ],
    'alerts-rationed': [
      (customers) => `Die Server von ${customers} lösen zu viele Alarm-Mails aus.`,
      'Weitere Mails zu ihnen warten bis zum Ende der Stunde. Diese Liste zeigt alle ihre Alarme.',
    ],
    'feed-failing': [
      (feeds, n) =>
        `${verb(n, 'Der Feed', 'Die Feeds')} ${feeds} ${verb(n, 'wird', 'werden')} nicht aktualisiert.`,
      'Ist seine letzte Datei abgelaufen, werden seine Adressen nicht mehr gesperrt.',
    ],

    'no-leader': [
      () => 'Die Hosts können sich auf keine Änderung einigen.',
      'Ändern lässt sich erst wieder etwas, wenn die Mehrheit der Hosts antwortet.',
    ],
    'watch-only': [
      () => 'Der Cluster beobachtet nur.',
      'Angriffe werden aufgezeichnet, aber nicht blockiert.',
    ],
    'countries-on-trial': [
      () => 'Eine Regel für Länder gilt zur Probe.',
      'Behalten Sie sie, sonst wird sie zurückgenommen.',
    ],
    'messages-failed': [
      () => 'Nachrichten ließen sich nicht zustellen.',
      'Der Postausgang nennt den Grund und kann es erneut versuchen.',
    ],
    'would-not-survive': [
      () => 'Bei einigen Servern würde der Failover scheitern.',
      'Fällt ihr Host jetzt aus, stehen sie.',
    ],
    'alerts-reach-nobody': [
      () => 'Alarme erreichen niemanden.',
      'Richten Sie Mailserver und Empfänger ein, oder einen Webhook.',
    ],
    'safety-off': [() => 'Einige Server haben keinen Failover.', ''],
    'backups-lacking': [
      () => 'Einige Server haben keine frische Sicherung mit Restore-Test außerhalb des Clusters.',
      '',
    ],
    'proof-late': [() => 'Die Restore-Tests einiger Sicherungen sind überfällig.', ''],
    'snapshot-unclean': [
      (names) => `Ein Snapshot von ${names} war nicht sauber.`,
      'Der Snapshot-Hook schlägt danach fehl, oder der Gastagent fror die Dateisysteme nicht ein.',
    ],
    misplaced: [() => 'Einige Server verletzen ihre Affinitätsregeln.', ''],
    license: [
      () => 'Die Lizenz muss erneuert werden.',
      'Ohne eine gültige kann kein Host beitreten. Der Schutz läuft weiter.',
    ],
  },
  serverUnheard: [
    (names) => `Telefone von ${names} bekommen keine Antwort.`,
    'Der Server besteht seinen Health-Check. Sehen Sie nach der Firewall in ihm und nach seiner Route.',
  ],
  see: {
    server: 'Zum Server',
    recovery: 'Zu Replikaten und Sicherungen',
    filter: 'Zu seinem Filter',
    limits: 'Zu seinen Grenzen',
    storage: 'Zu seinem Speicher',
    servers: 'Zu den Servern',
    badCalls: 'Zu den gestörten Anrufen',
    itsServers: 'Zu seinen Servern',
    phones: 'Zu den Telefonen',
    systems: 'Zu den Anlagen',
    hosts: 'Zu den Hosts',
    drain: 'Zur Räumung',
    test: 'Neu testen',
    tasks: 'Zu den Aufgaben',
    health: 'Zum Cluster',
    pool: 'Zum Pool',
    certificates: 'Zu den Zertifikaten',
    networks: 'Zu den Netzen',
    pools: 'Zu den Pools',
    job: 'Zum Auftrag',
    site: 'Zum Standort',
    datasets: 'Zu den Datasets',
    feeds: 'Zu den Feeds',
    outbox: 'Zum Postausgang',
    settings: 'Zu den Einstellungen',
    countries: 'Datenbank aktualisieren',
    license: 'Zur Lizenz',
    notifications: 'Zu den Mitteilungen',
    gaps: 'Zu den Lücken',
  },

  counted: (n, isFirst) => `${count.format(n)}${isFirst ? ' Server' : ''}`,
  tally: {
    moved: ['läuft wieder', 'laufen wieder'],
    being_taken_over: ['wird übernommen', 'werden übernommen'],
    failing_over: ['ist im Failover', 'sind im Failover'],
    needs_person: ['wartet auf Sie', 'warten auf Sie'],
    no_point: ['hat kein Replikat', 'haben kein Replikat'],
    unknown: ['läuft vielleicht weiter', 'laufen vielleicht weiter'],
    stays_plugged_in: ['läuft weiter', 'laufen weiter'],
  },
  affected: 'Betroffene Server',
  columns: { server: 'Server', customer: 'Kunde', fate: 'Zustand', point: 'Wiederherstellungspunkt' },
  fates: {
    moved: (to) => (to === null ? 'Läuft wieder' : `Läuft wieder auf ${to}`),
    being_taken_over: (to) => (to === null ? 'Wird übernommen' : `Wird von ${to} übernommen`),
    failing_over: (to) => (to === null ? 'Im Failover' : `Im Failover auf ${to}`),
    needs_person: () => 'Wartet auf Sie',
    no_point: () => 'Kein Replikat',
    unknown: () => 'Noch unbekannt, ob er antwortet',
    stays_plugged_in: () => 'Läuft weiter',
  },
  holds: {
    no_lease: 'er hat keine Lease',
    many_hosts: 'viele Hosts antworten nicht',
    repeated: 'zu viele Failover',
    no_target: 'kein Host kann ihn betreiben',
    address_stays: 'seine Adresse würde nicht folgen',
    too_old: 'sein Wiederherstellungspunkt ist zu alt',
    no_room: 'kein Host hat Platz',
    outdated: 'seine Wiederherstellungspunkte sind überholt',
  },
  old: (age) => `${age} alt`,
  unfold: (n) =>
    n === 1 ? 'Den betroffenen Server zeigen' : `Alle ${count.format(n)} betroffenen Server zeigen`,
  fold: 'Weniger zeigen',

  allowCalls: {
    allow: 'Diese Anrufe erlauben',
    title: 'Sind diese Anrufe gewollt?',
    text: 'Der Server darf wieder alle Anrufe führen, und die gestoppten Ziele gelten als üblich für ihn.',
  },
  fraud: {
    stop: 'Auslandsanrufe stoppen',
    title: 'Anrufe ins Ausland und zu Mehrwertnummern stoppen?',
    text: 'Laufende Anrufe dieser Art enden. Eingehende Anrufe, Inlandsgespräche und Notrufe gehen weiter.',
  },
  dismiss: 'Verwerfen',
  dismissTitle: (n) => (n === 1 ? 'Diesen Alarm verwerfen?' : `${count.format(n)} Alarme verwerfen?`),
  dismissHelp:
    'Der Host vergisst die Störung. Tun Sie das, wenn etwas für immer weg ist, etwa ein entfernter Trunk oder ein geschlossenes Büro. Zeigt sich die Störung erneut, kommt der Alarm wieder.',

  silence: 'Stummschalten',
  silenceNamed: (what) => `Stummschalten: ${what}`,
  silenceHelp: 'Er bleibt auf dieser Liste und löst keine Nachricht aus.',
  spans: {
    3600: 'Für eine Stunde',
    28_800: 'Für 8 Stunden',
    86_400: 'Für einen Tag',
    604_800: 'Für eine Woche',
  },
  silenced: (time) => `Stumm bis ${time}`,
  endSilence: 'Wieder melden',

  ended: 'Beendete Alarme',
  noneEnded: 'Noch ist kein Alarm beendet.',
  alert: 'Alarm',
  began: 'Beginn',
  end: 'Ende',
  lasted: 'Dauer',
};
