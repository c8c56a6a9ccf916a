/** Takeovers, and what is done with all servers of a host, in German. */
import type { Words } from '../../en';
import { count, many } from '../counts';

export const failover: Words['failover'] = {
  takeOver: 'Übernehmen',
  takeOverOn: (name, host) => `${name} auf ${host} übernehmen`,
  takeOverHelp: (host, time) =>
    `Der Server verlässt ${host}. Antwortet jener Host und ist kein Stand gewählt, sendet er zuerst die letzten Änderungen. Sonst macht der Server mit dem Stand von ${time} weiter, und spätere Änderungen kommen nicht mit.`,
  warnings: {
    parts_servers: (network) =>
      `Das Netz ${network} endet an jedem Host. Ein Server, der umzieht, ist von den übrigen getrennt.`,
    address_stays: (network) =>
      `Eine Adresse des Netzes ${network} folgt ihrem Server nicht. Auf einem anderen Host erreichen ihn Telefone womöglich nicht.`,
    tunnel_down: (network) =>
      `Ein Tunnel des Netzes ${network} ist ausgefallen. Auf einem anderen Host kann ein Server von den übrigen getrennt sein.`,
    nat_changes: (network) =>
      `Aus dem Netz ${network} erreicht ein Server andere Netze dann unter der Adresse seines neuen Hosts.`,
  },
  andMore: (names, n) => `${names} und ${n} ${n === 1 ? 'weiterer' : 'weitere'}`,
  takeOverSeveralHelp:
    'Jeder Server verlässt seinen Host und macht mit seinem neuesten Wiederherstellungspunkt weiter. Spätere Änderungen kommen nicht mit.',
  goesOn: (host, time) => `auf ${host}, mit dem Stand von ${time}`,
  noPoint: 'bleibt: Kein anderer Host hat einen Wiederherstellungspunkt',
  switchedOff: 'bleibt: Er ist ausgeschaltet',
  noPoints:
    'Kein anderer Host hat einen Wiederherstellungspunkt eines Servers, der dort laufen soll. Bringen Sie den Host zurück, oder stellen Sie eine Sicherung wieder her.',
  macKept: 'Eine Übernahme behält die MAC-Adresse, außer ein anderer Server nutzt sie.',
  reason: 'Grund',
  reasonHint: 'Für das Audit-Protokoll. Darf leer bleiben.',
  sourceIsOff: (host) => `Ich weiß, dass ${host} aus ist: nicht warten`,
  sourceIsOffHelp:
    'Betreibt jener Host einen Server noch, ist dieser zweimal mit denselben Adressen im Netz.',
  waits: {
    answers: (host) =>
      `${host} antwortet und erledigt den Stopp selbst; die Übernahme wartet auf keine Lease.`,
    runsOn: (host) =>
      `Ein Server auf ${host} antwortet noch im Netz der Telefone. Eine Übernahme beendet seine Gespräche und lässt seine neuesten Daten zurück.`,
    claims:
      'Die Übernahme beansprucht den Server im Netz der Telefone und wartet, bis er dort nicht mehr antwortet.',
    shutDown: (host) =>
      `${host} hat seine Server vor dem Herunterfahren gestoppt; die Übernahme wartet nicht.`,
    long: (host, time, left) =>
      `Palisade wurde auf ${host} geordnet beendet; seine Server laufen also vielleicht noch und führen Gespräche. Die Übernahme wartet, bis ihre lange Lease endet (${time}, in ${left}) oder der Host zurück ist.`,
    none: (host) =>
      `Keine Lease nimmt den Server auf ${host} vom Netz. Bringen Sie jenen Host zurück, oder schalten Sie ihn aus und erzwingen Sie die Übernahme.`,
    unplugs: (host, time) =>
      `Die Übernahme wartet höchstens etwa ${time}. Dann ist die Lease abgelaufen, und ${host} hat seine Server per Self-Fencing vom Netz getrennt, falls er noch läuft.`,
    stops: (host, time) =>
      `Die Übernahme wartet etwa ${time}: ${host} kann einen Server am Ende der Lease nicht per Self-Fencing vom Netz trennen und braucht die Zeit, um ihn zu stoppen.`,
    unknown: (host) => `Antwortet ${host} nicht, wartet die Übernahme, bis seine Lease abgelaufen ist.`,
  },

  title: 'Seine Server',
  here: (n) => (n === 0 ? 'Auf diesem Host ist kein Server.' : `${count.format(n)} Server auf diesem Host.`),
  movedAway: (n) => `${many(n, 'Server ist', 'Server sind')} von hier weggezogen.`,
  seeThem: 'Zur Liste',
  stopped: (time) =>
    `Palisade wurde geordnet beendet. Server mit Fencing durch das Gateway laufen weiter. Andere dürfen das bis ${time}; so lange wartet ihre Übernahme.`,
  shutDown: 'Der Host hat seine Server gestoppt und ist heruntergefahren. Eine Übernahme wartet nicht.',
  draining: 'Er wird geräumt und nimmt keine neuen Server an.',
  drained: 'Er ist zur Wartung geräumt und nimmt keine neuen Server an.',
  depends: {
    forward_at_host: (at) =>
      `hat seine Weiterleitungen an ${at}, einer Adresse dieses Hosts. Verlegen Sie sie.`,
    shared_address: (at) =>
      `hat seine Weiterleitungen an ${at}, das ein anderer Server auf diesem Host hält.`,
    hook_pending: (at) => `wird über diesen Host erreicht, bis der Hook ${at} umgeleitet hat.`,
    hook_failed: (at) => `wird über diesen Host erreicht, da der Hook ${at} nicht umleiten kann.`,
    route_stays: (at) => `wird womöglich über diesen Host erreicht, da nichts die Route von ${at} verlegt.`,
  },
  movesBy: (time) => `Ab ${time} ziehen die Server auch mit Gesprächen um.`,

  takeOverAll: 'Seine Server übernehmen',
  takeOverAllOf: (host) => `Die Server von ${host} übernehmen`,
  noneLeft: 'Kein Server dieses Hosts lässt sich übernehmen',
  failBack: 'Zurückschalten',
  failBackAll: 'Seine Server zurückschalten',
  failBackAllTo: (host) => `Die Server auf ${host} zurückschalten`,
  failBackHelp:
    'Die Server, die bei einer Übernahme oder Räumung von hier weggezogen sind, ziehen zurück. Ein Server wird im Betrieb kopiert und stoppt für die letzten Änderungen. Nichts geht verloren.',
  begun: (n) => `${many(n, 'Aufgabe hat', 'Aufgaben haben')} begonnen.`,
  skipped: (n) => `${many(n, 'Server wurde', 'Server wurden')} ausgelassen:`,
  close: 'Schließen',

  drain: 'Räumen',
  drainAgain: 'Erneut räumen',
  undrain: 'Räumung aufheben',
  drainHelp:
    'Jeder Server zieht in einem Moment ohne Gespräch auf einen anderen Host um. Der Host nimmt keine neuen Server an, bis die Räumung aufgehoben ist.',
  drainAgainHelp:
    'Für die Server, die noch hier sind, gilt die neue Frist; fehlgeschlagene Umzüge werden wiederholt.',
  undrainHelp:
    'Der Host nimmt wieder Server an. Die durch die Räumung umgezogenen kommen zurück, jeder in einem Moment ohne Gespräch.',
  drains: (host) => `${host} wird geräumt.`,
  undrains: (host) => `${host} nimmt wieder Server an.`,
  progress: { drain: 'Fortschritt der Räumung', undrain: 'Rückkehr nach der Räumung' },
  moved: (done, total) => `${done} von ${many(total, 'Server', 'Servern')} umgezogen`,
  states: {
    queued: 'Eingereiht',
    no_room: 'Vorerst ausgelassen',
    moving: 'Zieht um',
    waiting_for_calls: 'Wartet auf das Ende der Gespräche',
    failed: 'Nicht umgezogen',
    done: 'Umgezogen',
  },
  calls: (n) => (n === null ? 'Gespräche unbekannt' : many(n, 'Gespräch', 'Gespräche')),
};
