/** The protection of a customer's own systems, in German. */
import type { Words } from '../../en';
import { many } from '../counts';

export const ownProtection: Words['ownProtection'] = {
  about: 'Was Sie hier ändern, gilt nur für Ihre eigenen Telefonanlagen.',
  noCustomer: 'Sie dürfen den Schutz keines Kunden sehen.',

  youAreBlocked: (address) => `Ihre Adresse ${address} ist gesperrt.`,
  phonesHere: 'Telefone an dieser Adresse erreichen Ihre Telefonanlagen nicht.',
  askProvider: 'Das kann nur Ihr Anbieter ändern.',
  unblocked: (address) =>
    `${address} ist entsperrt. Sendet dort ein Telefon weiter ein falsches Passwort, wird sie erneut gesperrt.`,
  attack: (rule, system) => `Sie hat ${system} angegriffen: ${rule}.`,
  causes: {
    'passwords-elsewhere': 'Sie hat falsche Passwörter an eine fremde Anlage gesendet.',
    'attack-elsewhere': 'Sie hat eine fremde Anlage angegriffen.',
    provider: 'Ihr Anbieter hat sie gesperrt.',
  },
  reasons: {
    denied: 'Sie steht auf Ihrer Sperrliste.',
    country: 'Ihre Auswahl der Länder schließt sie aus.',
    'provider-denied': 'Sie steht auf der Sperrliste Ihres Anbieters.',
    'provider-country': 'Ihr Anbieter schließt ihr Land aus.',
    blocklist: 'Sie steht auf einer öffentlichen Sperrliste. Ihre Erlaubnisliste ließe sie durch.',
  },

  lines: {
    title: 'Geräte mit veralteten Zugangsdaten',
    advice:
      'Ein Telefon oder ein anderes Gerät versucht diese Konten weiter mit einem Passwort, das abgelehnt wird. Tragen Sie im Gerät das aktuelle Passwort ein, oder entfernen Sie dort das Konto.',
    account: 'Konto',
    system: 'Telefonanlage',
    seen: 'Zuletzt vermerkt',
  },

  offices: {
    title: 'Ihre Büros',
    none: 'Keines Ihrer Büros ist gesperrt.',
    about:
      'Von diesen Adressen haben Ihre Telefone gearbeitet. Beheben Sie erst die Ursache, und geben Sie sie dann frei.',
    wrongPasswords: (n, system) =>
      `Die Registrierung an ${system} schlug ${n}-mal fehl: Prüfen Sie die Passwörter der Telefone dort.`,
  },
  attackers: {
    title: 'Angreifer',
    none: 'Zurzeit ist kein Angreifer gesperrt.',
    about:
      'Von diesen Adressen hat keines Ihrer Telefone gearbeitet. Lassen Sie sie gesperrt: Sie müssen nichts tun.',
    wrongPasswords: (n, system) =>
      `Sie hat an ${system} ${many(n, 'falsches Passwort', 'falsche Passwörter')} versucht.`,
  },
  anyway: 'Trotzdem freigeben',
  anywayHelp:
    'Von dieser Adresse hat keines Ihrer Telefone gearbeitet. Ein Angreifer, der ein Passwort errät, kann auf Ihre Kosten telefonieren. Fahren Sie nur fort, wenn Sie wissen, dass die Adresse Ihnen gehört, etwa einem neuen Büro.',
  address: 'Adresse',
  reason: 'Grund',
  blocked: (port, until) =>
    `${port === null ? 'Gesperrt' : `Port ${port} ist gesperrt`}${until === null ? '' : ` bis ${until}`}`,
  states: {
    unblocked: 'Für Ihre Anlagen entsperrt',
    allowed: 'Auf der Erlaubnisliste',
    denied: 'Auf Ihrer Sperrliste',
    'provider-denied': 'Auf der Sperrliste des Anbieters',
  },

  attacks: 'Angriffe',
  noAttacks: 'Es wurde kein Angriff gesehen.',
  csv: 'Als CSV herunterladen',
  from: 'Von',
  kind: 'Art',
  system: 'Telefonanlage',
  time: 'Zeit',

  lists: {
    allow: {
      add: 'Adressen erlauben',
      about:
        'Eine erlaubte Adresse erreicht Ihre Anlagen auch mit falschen Passwörtern. Die Sperrliste Ihres Anbieters gilt weiter.',
    },
    deny: { add: 'Adressen sperren', about: 'Eine gesperrte Adresse erreicht keinen Port Ihrer Anlagen.' },
  },
  empty: 'Die Liste ist leer.',
  networks: 'Adressen',
  networksHint: 'Eine je Zeile, etwa 203.0.113.7 oder 203.0.113.0/24.',
  note: 'Notiz',
  until: 'Endet',
  never: 'nie',
  howLong: 'Wie lange',
  untilRemoved: 'Bis sie entfernt wird',
  days: (n) => many(n, 'Tag', 'Tage'),

  countries: 'Länder',
  chooseCountries: 'Länder wählen',
  policy: 'Wer Ihre Anlagen erreicht',
  policies: { off: 'Alle Länder', allow: 'Nur diese Länder', deny: 'Alle Länder außer diesen' },
  countriesHelp: 'Das gilt für SIP. Setzen Sie einen Carrier aus einem anderen Land auf Ihre Erlaubnisliste.',
  findCountry: 'Land suchen',
  noDatabase: 'Ihr Anbieter hat keine Länderdatenbank; noch wird keine Adresse ausgeschlossen.',
  countriesSaved: 'Die Länder sind gespeichert.',
};
