/** A server's forwards, and why its address does not lead to it, in German. */
import type { Words } from '../en';

export const routing: Words['routing'] = {
  unreachable: (address) => `${address} führt nicht zu diesem Server.`,
  causes: {
    hook_pending: 'Der Hook des Netzes hat die Adresse noch nicht zum Host des Servers umgeleitet.',
    hook_failed:
      'Der Hook des Netzes konnte die Adresse nicht umleiten. Der Host wiederholt ihn, bis es gelingt.',
    not_announced: 'Sein Host hat keine BGP-Sitzung, daher erfährt kein Router die Route.',
    host_down: 'Der Host mit dieser Adresse ist ausgefallen.',
    port_in_use: 'Der Host benutzt selbst einen Port, der weitergeleitet werden soll.',
    tunnel_down: 'Ein Tunnel zwischen den Hosts überträgt keine Pakete.',
    no_network: 'Der Server hat Weiterleitungen, ist aber in keinem Netz mehr, das die Hosts verbindet.',
  },
  toForwards: 'Zu den Weiterleitungen',
  toNetworks: 'Zu den Netzen',

  forwards: 'Weiterleitungen',
  move: 'Weiterleitungen verlegen',
  giveBack: 'Weiterleitungen wiederherstellen',
  moved: (name) => `${name} hat seine Weiterleitungen an dieser Adresse.`,
  moveMore: 'Seine Telefone und seine Namen im DNS brauchen dann diese Adresse.',
  lost: (forwards) => `Dieser Server hat seine Weiterleitungen ${forwards} verloren.`,
  lostNames: (names) => `Sein Zertifikat wird für ${names} nicht erneuert.`,
  none: 'Zu diesem Server wird kein Port weitergeleitet.',
  noneMore: 'Mit Weiterleitungen teilen sich mehrere Server eine öffentliche Adresse.',
  onlyProvider: 'Nur Ihr Anbieter kann Weiterleitungen ändern.',
  protocol: 'Protokoll',
  ports: 'Ports',
  portsHint: 'Ein Port, etwa 5060, oder ein Bereich für RTP, etwa 10000-10199.',
  notPorts: 'Geben Sie einen Port von 1 bis 65535 ein oder einen Bereich wie 10000-10199.',
  toPort: 'Port im Server',
  toPortHint: 'Leer: derselbe Port.',
  at: 'Öffentliche Adresse',
  atHint:
    'Eine IPv4-Adresse eines gerouteten Netzes oder eines Hosts, mit dem die Weiterleitung dann ausfällt. Leer: die des Hosts dieses Servers.',
  atShared: 'Alle Weiterleitungen eines Servers teilen sich eine Adresse.',
  heldBy: (host) => `jetzt auf ${host}`,
  follows: 'folgt dem Server',
  endsWith: (host) => `fällt mit ${host ?? 'ihrem Host'} aus`,
  add: 'Weiterleitung anlegen',
  addTo: (name) => `Ports zu ${name} weiterleiten`,
  restarts: 'Eine Telefonanlage aus einer Vorlage startet dann ihren Dienst neu, was Gespräche beenden kann.',
  removeMore: (address) => `Diese Ports von ${address} führen dann nicht mehr zum Server.`,
};
