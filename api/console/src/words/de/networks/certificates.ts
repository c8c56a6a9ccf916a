import type { Words } from '../../en';

export const certificates: Words['certificates'] = {
  add: 'Zertifikat hinzufügen',
  none: 'Noch keine Zertifikate.',
  intro: 'Damit verbinden sich Browser und Telefone über TLS ohne Warnung. Es wird automatisch erneuert.',
  searchHint: 'Name, Server oder Kunde',
  name: 'DNS-Name',
  nameHint:
    'Etwa pbx.example.com. Er muss schon dorthin führen, mit offenem Port 80 für HTTP-01, sofern kein Hook DNS-01 beantwortet.',
  owner: 'Für',
  console: 'Konsole',
  server: 'Einen Server',
  serverName: 'Name des Servers',
  expires: 'Läuft ab',
  nextOrder: 'Nächste Bestellung',
  renew: 'Erneuern',
  removeHelp:
    'Der Name wird nicht mehr erneuert. Die Konsole antwortet nicht mehr darauf. Ein Server behält sein Zertifikat, und kein Alarm meldet dessen Ablauf.',
  authority: 'Zertifizierungsstelle (CA)',
  chooseAuthority: 'CA wählen',
  noAuthority: 'Wählen Sie zuerst eine CA.',
  directory: 'ACME-Verzeichnis',
  email: 'Kontaktadresse',
  eabId: 'EAB-Schlüssel-ID',
  eabHint:
    'Nur für eine CA, die External Account Binding verlangt. Der Schlüssel wird einmal benutzt und nicht gespeichert.',
  eabKey: 'EAB-HMAC-Schlüssel',
  hook: 'Hook für DNS',
  hookHint:
    'Optional. Ein Programm, das root auf jedem Host in /var/lib/palisade-engines/hooks abgelegt hat.',
  root: 'Stammzertifikat',
  rootHint: 'Nur für eine private CA, als PEM.',
  terms:
    'Mit dem Speichern stimmen Sie den Bedingungen der CA zu. Ein anderes Verzeichnis ersetzt alle Zertifikate.',
  given: 'Namen für Zertifikate',
  give: 'Namen vergeben',
  noneGiven: 'Keine. Nur der Anbieter kann Zertifikate hinzufügen.',
  names: 'Namen, je Zeile einer',
  namesHint:
    '*.bank.example.com steht für alle Namen darunter. Ein entzogener Name wird nicht mehr erneuert.',
  save: 'Speichern',
  saved: 'Gespeichert.',
  ordered: (name) => `Ein Zertifikat für ${name} ist bestellt.`,
  states: {
    ordering: 'Wird bestellt',
    installing: 'Wird installiert',
    waiting: 'Server läuft nicht',
    issued: 'Ausgestellt',
    installed: 'Installiert, Nutzung unbekannt',
    in_use: 'In Gebrauch',
    failed: 'Fehlgeschlagen',
    expired: 'Abgelaufen',
  },
};
