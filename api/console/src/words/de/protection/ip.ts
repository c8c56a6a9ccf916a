import type { Explanation } from '../../../lib/dto';
import { safeText } from '../../../lib/text';
import { decisive } from '../../../pages/protection/ip/verdict';
import type { Words } from '../../en';
import { common } from '../common';
import { count, many } from '../counts';

const noted = (note: string | null) => (note ? ` („${safeText(note)}“)` : '');

function whyFree({
  blocks,
  attacks: [last],
  notes,
  notes_total: noteCount,
  server,
}: Explanation): string | null {
  const forged = notes.some(({ kind }) => kind === 'spoof-suspected')
    ? ' Andere Absender scheinen Pakete mit dieser Adresse zu fälschen.'
    : '';
  const ports = [...new Set(blocks.flatMap(({ port }) => port ?? []))];
  const systems = blocks.flatMap(({ system, port }) =>
    system === undefined
      ? []
      : [`${port === null ? '' : `Port ${port} `}${common.blocks.atSystem(system, port === null)}`],
  );
  if (systems.length > 0) return `Gesperrt: ${systems.join('; ')}.${forged}`;
  if (ports.length > 0)
    return `Gesperrt ${ports.length === 1 ? 'ist nur ihr Port' : 'sind nur ihre Ports'} ${ports.join(', ')}.${forged}`;
  if (last === undefined)
    return `Keine Sperre gilt, und kein Angriff ist bekannt${noteCount > 0 ? ', nur Vermerke von Sensoren' : ''}.${forged}`;
  // The API says why such an attack has led to no block.
  if (server !== null || last.sanction === 'observe') return null;
  return `Keine Sperre gilt. Ihr letzter Angriff: ${common.rules[last.rule]}, ${count.format(last.count)}-mal gezählt.${forged}`;
}

/** Translates only plain cases. All others keep the API's sentence. */
function reason(explanation: Explanation): string | null {
  if (explanation.decision === 'never-block')
    return 'Die Adresse gehört einem Host oder ist eine besondere, etwa Loopback oder Multicast.';
  if (explanation.decision === 'free') return whyFree(explanation);
  if (explanation.mode === 'watch' || explanation.opened !== null) return null;
  if (explanation.step === 'feeds') return 'Gesperrt, weil Feeds die Adresse enthalten.';
  if (explanation.step === 'countries')
    return `Gesperrt wegen ihres Landes${explanation.country === null ? '' : ` (${explanation.country})`}.`;
  if (explanation.allowed !== null && explanation.decision === 'allowed') {
    return `${safeText(explanation.allowed.by)} hat ${explanation.allowed.network} erlaubt${noted(explanation.allowed.note)}. Angriffe von dort werden nur aufgezeichnet.`;
  }
  const block = decisive(explanation);
  if (block === null) return null;
  const network = block.address.includes('/') ? ` mit ihrem Netz ${block.address}` : '';
  if (block.rule === null)
    return block.by === null ? null : `Von ${safeText(block.by)}${network} gesperrt${noted(block.note)}.`;
  const victim = block.victim === null ? '' : ` auf ${block.victim}`;
  const system =
    block.system === undefined ? '' : ` (${common.blocks.atSystem(block.system, block.port === null)})`;
  return `Gesperrt${network}${system} wegen: ${common.rules[block.rule]}${victim}, ${count.format(block.count)}-mal gezählt.`;
}

export const ip: Words['ip'] = {
  wrong: (text) => `„${text}“ ist keine IP-Adresse`,
  wrongHelp:
    'Eine sieht aus wie 203.0.113.9 oder 2001:db8::1. Ein Netz hat keine eigene Seite; das Angriffsprotokoll findet seine Angriffe.',
  searchInstead: (text) => `„${text}“ im Angriffsprotokoll suchen`,
  port: (port) => `Port ${port}`,
  server: (name) => `virtueller Server ${name} dieses Clusters`,
  system: (name) => `Telefonanlage ${name}`,
  openServer: 'Server öffnen',
  allPorts: 'Alle Ports',
  attacksSince: (n, time) => `${many(n, 'Angriff', 'Angriffe')} seit ${time}`,
  failed: 'Diese Adresse konnte nicht nachgeschlagen werden.',

  verdicts: {
    'never-block': 'Nie gesperrt',
    allowed: 'Immer erlaubt',
    denied: 'Dauerhaft gesperrt',
    blocked: 'Gesperrt',
    'soft-blocked': 'Auf den SIP-Ports gesperrt',
    free: 'Nicht gesperrt',
  },
  forAnother: (verdict, left) => `${verdict}, noch ${left}`,
  ending: (verdict) => `${verdict}, endet gleich`,
  reason,
  passed: {
    not_protected: () => 'sie gehört weder einem Host, noch ist sie eine besondere Adresse',
    on_no_list: () => 'sie steht auf keiner der beiden Listen',
    no_port_block: () => 'keiner ihrer Ports ist gesperrt',
    around_phones: () =>
      'sie ist nur bei angegriffenen Anlagen gesperrt, außer ihren funktionierenden Telefonen',
    other_ports: (ports) =>
      ports === 1
        ? 'einer ihrer Ports ist gesperrt, die anderen nicht'
        : `${ports} ihrer Ports sind gesperrt, die anderen nicht`,
    no_block: () => 'sie ist nicht auf Zeit gesperrt',
    weaker_than_permanent: () => 'ihre dauerhafte Sperre geht vor',
    not_permanent: () => 'sie ist nicht dauerhaft gesperrt',
    on_no_feed: () => 'kein Feed sperrt sie',
    open_country: () => 'ihr Land ist nicht gesperrt oder nicht bekannt',
    known_source: () => 'sie wäre betroffen, ist aber als Telefon oder Provider bekannt',
  },
  unknown: 'Über diese Adresse ist nichts bekannt: Kein Host hat einen Angriff von ihr gesehen.',
  behind: 'Dieser Host ist nicht auf dem Stand des Clusters: Was er sagt, kann veraltet sein.',

  actions: 'Was mit dieser Adresse geschehen soll',
  unblock: 'Freigeben',
  isFree: 'Nicht gesperrt',
  allow: 'Immer erlauben',
  isAllowed: 'Immer erlaubt',
  deny: 'Dauerhaft sperren',
  isDenied: 'Dauerhaft gesperrt',
  kept: {
    network: (network) => `Erlauben Sie diese Adresse, oder nehmen Sie ${network} von der Sperrliste.`,
    feeds: 'Erlauben Sie diese Adresse, um sie von den Feeds auszunehmen.',
    countries: 'Erlauben Sie diese Adresse, um sie von ihrem Land auszunehmen.',
  },
  protected: 'Eine Adresse, die nie gesperrt wird, braucht keine Liste',

  chain: 'Wie es zu dem Urteil kam',
  chainLead: 'Der erste Schritt, der zutrifft, entscheidet.',
  decides: 'entscheidet',
  notReached: 'Nicht ausgewertet:',
  steps: {
    'never-block': 'Adressen, die nie gesperrt werden',
    lists: 'Erlaubnis- und Sperrliste',
    'narrow-block': 'Sperren einzelner Ports',
    block: 'Sperren auf Zeit',
    permanent: 'Nach zu vielen Sperren dauerhaft gesperrt',
    feeds: 'Sperrlisten-Feeds',
    countries: 'Länder',
    accept: 'Alles andere darf herein',
  },

  enforced: 'Wo es durchgesetzt wird',
  enforcedBy: {
    drops: 'verwirft sie',
    spares: 'sperrt sie nie',
    notYet: 'noch nicht',
    watches: 'beobachtet nur',
    silent: 'keine Antwort',
    failing: 'seine Firewall lehnt Änderungen ab',
    unknown: 'unbekannt',
  },

  blocks: 'Ihre Sperren',
  attacks: 'Letzte Angriffe',
  allAttacks: (n) => `Alle ${count.format(n)}`,
  victims: 'Was sie angegriffen hat',
  notes: 'Vermerkt',
  noteKinds: {
    'stale-credential': 'Ein Gerät mit veralteten Zugangsdaten versucht ein altes Passwort',
    'spoof-suspected': 'Andere Absender scheinen Pakete mit dieser Adresse zu fälschen',
    'rule-observed':
      'Eine Regel wurde ohne Sperre ausgelöst: Sie beobachtet nur, oder dies ist eine geschützte Telefonanlage oder ein Geschäftspartner',
    'victim-silent': 'Die Telefonanlage antwortet ihr nicht',
    'account-under-attack': 'Viele Quellen versuchen das Passwort eines Kontos',
    'call-from-unknown': 'Ein Anruf einer unbekannten Quelle wurde angenommen',
    'business-partner': 'Ein Carrier oder eine Telefonanlage, mit der eine geschützte zusammenarbeitet',
    monitoring: 'Sie prüft nur, ob Telefonanlagen antworten',
    'target-under-attack': 'Viele Quellen greifen gemeinsam eine Telefonanlage an',
    'certificate-refused': 'Clients lehnen das Zertifikat des Servers ab',
    'too-many-phones': 'Die Telefonliste eines Sensors ist voll, und diese Anlage belegt das meiste davon',
  },

  timeline: 'Was geschah',
  timelineShows: 'Anzeigen',
  timelineAll: 'Alles',
  timelineDecisions: 'Ohne Angriffe',
  timelineNone: 'Noch nichts.',
  allEvents: 'Alle ihre Ereignisse',
  attacksInRow: (n, isCut) =>
    isCut ? `${count.format(n)} Angriffe und mehr` : many(n, 'Angriff', 'Angriffe'),
  then: 'Die Konsole damals',
  events: {
    AttackObserved: 'Angriff',
    StrikesCounted: 'Über alle Hosts gezählt',
    StandingSeen: 'Als bekannte Quelle gemeldet',
    PhonesSpared: 'Funktionierende Telefone ausgenommen',
    StandingRemoved: 'Aus den bekannten Quellen entfernt',
    NoteObserved: 'Vermerkt',
    AddressBlocked: 'Gesperrt',
    AddressReleased: 'Freigegeben',
    AddressDenied: 'Dauerhaft gesperrt',
    AddressAllowed: 'Immer erlaubt',
    AddressDelisted: 'Von einer Liste genommen',
  },

  audit: 'Wer hat es geändert?',
  copy: 'Für ein Ticket kopieren',
  copied: 'Der Text ist kopiert.',
  notCopied: 'Der Browser hat das Kopieren nicht erlaubt.',
};
