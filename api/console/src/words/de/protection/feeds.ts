import type { Words } from '../../en';
import { count, many } from '../counts';

export const feeds: Words['feeds'] = {
  results: (n) => many(n, 'Feed', 'Feeds'),
  subscribe: 'Abonnieren',
  caption: 'Sperrlisten anderer, denen dieser Cluster folgt',
  feed: 'Feed',
  mode: 'Modus',
  modeOf: (name) => `Modus von ${name}`,
  modes: { enforce: 'Sperren', observe: 'Nur beobachten', off: 'Aus' },
  modeTitles: {
    enforce: 'Jeder Host verwirft, was der Feed nennt',
    observe: 'Nichts wird verworfen; die Seite einer Adresse sagt, welche Feeds sie nennen',
    off: 'Der Feed wird nicht verwendet',
  },
  file: 'Datei',
  entries: (n) => many(n, 'Eintrag', 'Einträge'),
  leftOut: (n) => `${many(n, 'Zeile', 'Zeilen')} ausgelassen`,
  leftOutTitle: 'Unlesbar, zu weit, oder von Adressen, die nie gesperrt werden',
  fetched: 'geholt',
  noFile: 'noch keine Datei',
  expired: 'zu alt: Sie wird nicht mehr verwendet',
  usedUntil: (time) => `Verwendet bis ${time}, wenn keine neue Datei kommt`,
  failing: 'Keine neue Datei seit',
  refresh: 'Neu holen',
  refreshNamed: (name) => `${name} neu holen`,
  refreshTitle: 'Holt die Datei sofort und nimmt sie auch an, wenn sich ihre Länge stark geändert hat',
  refreshing: (name) => `${name} wird geholt.`,
  change: 'Ändern',
  changeNamed: (name) => `${name} ändern`,
  changed: (name) => `${name} ist geändert.`,
  unsubscribe: 'Abbestellen',
  unsubscribeNamed: (name) => `${name} abbestellen`,
  unsubscribed: (name) => `${name} ist abbestellt; was nur dort stand, ist frei.`,
  erasesUrl: 'Die Adresse wird gelöscht. Um den Feed wieder zu abonnieren, brauchen Sie die ganze Adresse.',
  subscribed: (name) => `${name} ist abonniert und wird geholt.`,

  none: 'Der Cluster folgt keiner Sperrliste anderer.',
  noneHelp:
    'Ein Feed ist eine Liste von Angreifern, die jemand veröffentlicht. Feeds entscheiden zuletzt: Sie betreffen nie, was Sie erlauben, Ihre Hosts oder angemeldete Personen.',

  form: {
    title: 'Feed abonnieren',
    name: 'Name',
    nameHint: 'Kleinbuchstaben, Ziffern und Bindestriche, zum Beispiel spamhaus-drop',
    nameWrong: 'Der Name darf nur kleine Buchstaben, Ziffern und Bindestriche haben',
    url: 'Adresse der Liste',
    urlHint:
      'Beginnt mit https://. Sie wird verschlüsselt gespeichert, danach ist nur ihr Host zu sehen. Für eine andere Adresse abonnieren Sie neu.',
    urlWrong: 'Geben Sie zuerst die Adresse der Liste ein',
    lasts: 'Eine Datei gilt für',
    lastsHint:
      'Wenn keine neue kommt. In dieser Zeit wird 24-mal nach einer neuen gesehen, höchstens einmal je Stunde.',
    lengths: { 21600: '6 Stunden', 86400: '1 Tag', 604800: '7 Tage', 2592000: '30 Tage' },
    seconds: (n) => many(n, 'Sekunde', 'Sekunden'),
    save: 'Speichern',
  },

  own: {
    title: 'Was dieser Cluster anderen anbietet',
    text: 'Die Adressen, die er nach einem bewiesenen Angriff sperrt, je Zeile eine, immer aktuell: für Ihre anderen Firewalls oder für Partner. Was gefälscht sein könnte und was Menschen sperrten oder erlaubten, steht nicht darauf.',
    now: (n) => `zurzeit ${count.format(n)}`,
    open: 'Liste öffnen',
    copy: 'Link kopieren',
    copied: 'Die Adresse der Liste ist kopiert.',
    subscribers:
      'Programme, die sich nicht anmelden können, dürfen sie aus den Netzen lesen, die in der Konfiguration jedes Hosts stehen:',
  },
};
