import type { Words } from '../../en';

export const deleted: Words['deleted'] = {
  titles: { servers: 'Gelöschte Server', customers: 'Entfernte Kunden' },
  about: 'Ihre Daten bleiben sieben Tage erhalten und werden nicht berechnet.',
  since: 'Gelöscht',
  until: 'Aufbewahrt bis',
  withCustomer: (name) => `Kommt mit dem Kunden ${name} zurück.`,
  hostAway: (host) => `${host} muss das Löschen noch abschließen.`,
  undelete: 'Zurückholen',
  undeleteNamed: (name) => `${name} zurückholen`,
  returns: {
    servers: 'Er erhält seine Daten zurück, und seine Adressen, wenn sie noch frei sind.',
    customers:
      'Der Kunde erhält Server, Sicherungen, Netze, Aufträge und Benutzer zurück. Die Benutzer brauchen neue Passwörter und Tokens.',
  },
  comesBack: (name) => `${name} wird zurückgeholt.`,
  erase: 'Vernichten',
  eraseNamed: (name) => `Die Daten von ${name} vernichten`,
  erases: {
    servers: 'Danach lässt sich der Server nicht mehr zurückholen. Seine Sicherungen bleiben bis zum Ablauf.',
    customers: 'Danach lässt sich der Kunde nicht mehr zurückholen. Auch die Sicherungen werden vernichtet.',
  },
  erased: (name) => `Die Daten von ${name} werden vernichtet.`,
};
