/** Countries by their two letters, and their names in the console's language. */

import { words } from '../../../words';

/** The codes that the host accepts: ISO 3166-1 and Kosovo. */
const CODES =
  'AD AE AF AG AI AL AM AO AQ AR AS AT AU AW AX AZ BA BB BD BE BF BG BH BI BJ BL BM BN BO BQ BR BS BT BV BW BY BZ CA CC CD CF CG CH CI CK CL CM CN CO CR CU CV CW CX CY CZ DE DJ DK DM DO DZ EC EE EG EH ER ES ET FI FJ FK FM FO FR GA GB GD GE GF GG GH GI GL GM GN GP GQ GR GS GT GU GW GY HK HM HN HR HT HU ID IE IL IM IN IO IQ IR IS IT JE JM JO JP KE KG KH KI KM KN KP KR KW KY KZ LA LB LC LI LK LR LS LT LU LV LY MA MC MD ME MF MG MH MK ML MM MN MO MP MQ MR MS MT MU MV MW MX MY MZ NA NC NE NF NG NI NL NO NP NR NU NZ OM PA PE PF PG PH PK PL PM PN PR PS PT PW PY QA RE RO RS RU RW SA SB SC SD SE SG SH SI SJ SK SL SM SN SO SR SS ST SV SX SY SZ TC TD TF TG TH TJ TK TL TM TN TO TR TT TV TW TZ UA UG UM US UY UZ VA VC VE VG VI VN VU WF WS XK YE YT ZA ZM ZW';

export interface Country {
  code: string;
  name: string;
}

const regionNames = new Intl.DisplayNames(words.locale, { type: 'region' });
const order = new Intl.Collator(words.locale);

export const countryName = (code: string) => regionNames.of(code) ?? code;

export const COUNTRIES: readonly Country[] = CODES.split(' ')
  .map((code) => ({ code, name: countryName(code) }))
  .sort((a, b) => order.compare(a.name, b.name));

/** Removes accents and case, since people type names without them. */
const plain = (text: string) => text.normalize('NFD').replace(/\p{M}/gu, '').toLowerCase();

/**
 * The countries with this code, or with a word that begins like the text; those whose whole name
 * does come first.
 */
export function findCountries(text: string): readonly Country[] {
  const wanted = plain(text.trim());
  const rank = ({ code, name }: Country): number => {
    if (code.toLowerCase() === wanted) return 0;
    const plainName = plain(name);
    if (plainName.startsWith(wanted)) return 1;
    return plainName.split(/[\s(-]+/).some((word) => word.startsWith(wanted)) ? 2 : 3;
  };
  const ranked = COUNTRIES.map((country) => ({ country, at: rank(country) })).filter(({ at }) => at < 3);
  return ranked.sort((a, b) => a.at - b.at).map(({ country }) => country);
}
