import type { Words } from '../../en';
import { many } from '../counts';

export const setup: Words['setup'] = {
  title: 'Erste Einrichtung',
  invitation: 'Palisade läuft mit Standardeinstellungen.',
  begin: 'In einer Minute an Ihr Netz anpassen',
  notNow: 'Jetzt nicht',
  skip: 'Überspringen, nichts ändern',
  steps: 'Schritte',
  step: (n, total) => `Schritt ${n} von ${total}`,
  back: 'Zurück',
  next: 'Weiter',
  skipStep: 'Schritt überspringen',
  isDone: 'erledigt',
  isOpen: 'noch nicht eingerichtet',

  names: {
    phones: 'Telefonanlagen',
    devices: 'Netz',
    own: 'Ihre Adressen',
    mode: 'Betriebsart',
    summary: 'Zusammenfassung',
    storage: 'Speicher',
    mail: 'E-Mail',
    backups: 'Sicherungen',
    copies: 'Failover',
    done: 'Fertig',
  },
  questions: {
    phones: 'Welche Telefonanlagen sollen geschützt werden?',
    devices: 'Sieht Palisade den ganzen Verkehr?',
    own: 'Wer darf nie gesperrt werden?',
    mode: 'Erst beobachten oder gleich sperren?',
    summary: 'Ist das richtig so?',
    storage: 'Wo sollen Server laufen?',
    mail: 'Wer erhält die Alarme?',
    backups: 'Wohin kommen Sicherungen?',
    copies: 'Was, wenn ein Host ausfällt?',
    done: 'Fertig',
  },

  phones: {
    found: 'Diese Programme nehmen auf diesem Host Anrufe an:',
    none: 'Auf diesem Host selbst wurde keine Telefonanlage gefunden. Auch die dahinter werden geschützt, wenn sie die Ports unten benutzen.',
    unknown: 'Unbekanntes Programm',
    port: (port, protocol) => `Port ${port}, ${protocol}`,
    ports: 'Wo auf allen Hosts SIP erwartet wird. Ergänzen Sie die Ports weiterer Telefonanlagen.',
  },

  devices: {
    all: 'Alle Netzwerkgeräte dieses Hosts werden überwacht.',
    some: (n) =>
      `${many(n, 'Netzwerkgerät wird', 'Netzwerkgeräte werden')} nicht überwacht. Angriffe, die dort ankommen, bleiben unbemerkt.`,
    watched: 'überwacht',
    unwatched: 'nicht überwacht',
    how: 'Um alle zu überwachen, schreiben Sie diese Zeile auf diesem Host in palisade.toml unter [sensor] und starten ihn neu:',
    leaveOut:
      'Lassen Sie Geräte weg, hinter denen keine Telefonanlage steht. Hier können Sie inzwischen weitermachen.',
  },

  own: {
    self: (address) => `Ihre Adresse ist ${address}. Immer erlauben?`,
    yes: { name: 'Ja', about: 'Von dort aus können Sie nicht ausgesperrt werden.' },
    no: {
      name: 'Nein',
      about: 'Wenn auch andere diese Adresse benutzen oder Sie jeden Tag eine neue bekommen.',
    },
    spared: (address) => `Ihre Adresse ${address} wird schon jetzt nie gesperrt.`,
    networks: 'Eigene Netze, Provider und Kunden',
    about: 'Eine Adresse oder ein Netz pro Zeile. Sie werden nie gesperrt. Darf leer sein.',
    wrong: (text) =>
      `„${text}“ ist keine Adresse und kein Netz. Schreiben Sie 203.0.113.9 oder 203.0.113.0/24.`,
  },

  modes: {
    watch: {
      name: 'Erst beobachten',
      about:
        'Angriffe werden angezeigt, mit dem, was geschehen wäre; gesperrt wird nichts. Sehen Sie die Liste nach einem Tag an und schalten Sie dann um.',
    },
    block: {
      name: 'Gleich sperren',
      about: 'Angreifer sind innerhalb einer Sekunde auf allen Hosts gesperrt.',
    },
    later: 'Das können Sie in den Firewall-Einstellungen jederzeit ändern.',
  },

  summary: {
    allowed: 'Nie gesperrt',
    noNetworks: 'keine eigenen Adressen',
    note: 'aus der ersten Einrichtung',
    change: 'Ändern',
    changeNamed: (name) => `Ändern: ${name}`,
    rest: 'Alles andere bleibt, wie es ist:',
    apply: 'Anwenden',
    applying: 'Wird angewendet…',
    stale:
      'Jemand anderes hat die Einstellungen inzwischen geändert. Sehen Sie die Zusammenfassung noch einmal an und wenden Sie sie dann an.',
  },

  storage: {
    about:
      'Ein Host, der Server betreibt, braucht einen Pool für ihre Daten, und die Server brauchen ein Netz. Soll Palisade nur schützen, überspringen Sie diesen Schritt.',
  },
  mail: {
    about:
      'E-Mails bringen Alarme, Angriffe, den Tagesbericht und die Links, mit denen Benutzer ihr Passwort setzen.',
    hasWebhook: 'Alarme gehen schon an den Webhook.',
    getAlerts: (addresses) => `Alarme gehen per E-Mail an ${addresses}.`,
    noRecipient: 'Keine Adresse erhält E-Mails über Alarme.',
    address: 'E-Mail-Adresse für Alarme',
    addressMissing: 'Geben Sie eine E-Mail-Adresse ein.',
    addRecipient: 'Empfänger hinzufügen',
    proof: 'Zustellung',
    unproven:
      'Senden Sie eine Test-E-Mail. Der Schritt ist erledigt, sobald der Mailserver eine angenommen hat.',
    accepted: (time) =>
      `Der Mailserver hat eine E-Mail angenommen (${time}). Prüfen Sie, ob sie angekommen ist.`,
  },
  backups: {
    about:
      'Alle Server, auch künftige, werden in dem Dataset gesichert, das Sie hier anlegen. Nur ein restic-Repository außerhalb des Clusters übersteht dessen Verlust.',
    poolFirst: 'Sicherungen brauchen einen Host mit einem Pool.',
    daily: 'Tägliche Sicherungen',
    unnamed: 'Die Vorgaben nennen kein Dataset, daher sichert nur ein Auftrag einen Server.',
    named: (dataset) => `Server werden in ${dataset} gesichert, sofort und dann täglich.`,
    choose: 'Dataset wählen',
  },
  copies: {
    about:
      'Der Cluster repliziert jeden Server auf einen anderen Host. Ab drei Hosts startet er dieses Replikat von selbst, wenn der Host des Servers ausfällt.',
    first: 'Ein Replikat auf einem anderen Host',
    noServer:
      'Es gibt noch keinen Server zu replizieren. Soll Palisade nur schützen, überspringen Sie diesen Schritt.',
    copied: (n, lacking) =>
      `${n} von ${many(n + lacking, 'Server', 'Servern')} ${n === 1 ? 'hat' : 'haben'} eines.`,
  },

  done: {
    allSet: 'Alles eingerichtet',
    gaps: (n) => `Noch nicht alles eingerichtet: ${many(n, 'Lücke bleibt', 'Lücken bleiben')}`,
    block: 'Palisade schützt Ihre Telefonanlagen auf allen Hosts.',
    watch:
      'Palisade beobachtet Ihre Telefonanlagen auf allen Hosts und sperrt niemanden. Haben Sie genug gesehen, schalten Sie in den Firewall-Einstellungen um.',
    overview: 'Zur Übersicht',
    test: 'Schutz testen',
    testAbout:
      'Der Test schickt von einem anderen Host eine harmlose Anfrage und prüft, ob dieser sie sperren kann.',
  },
};
