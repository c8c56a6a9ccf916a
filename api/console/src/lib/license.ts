/** What the console says about the licence. Pure. */

import type { components } from '$openapi';
import { words } from '../words';
import { instant } from './countdown';

export type Licensing = components['schemas']['Licensing'];

export interface LicenseWarning {
  key: string;
  headline: string;
  why: string;
}

/** A licence ends with a day of UTC, so every reader sees the date that its issuer gave. */
const day = new Intl.DateTimeFormat(words.locale, { dateStyle: 'medium', timeZone: 'UTC' });

export function licenseDay(text: string): string {
  return day.format(instant(text));
}

/** Warns of what keeps hosts from joining, now or soon. */
export function licenseWarnings(licensing: Licensing | null): LicenseWarning[] {
  if (!licensing?.license) return [];
  const { license, hosts } = licensing;
  const texts = words.license;
  const warnings: LicenseWarning[] = [];
  if (license.state !== 'valid') {
    const headline = (license.state === 'expiring' ? texts.expires : texts.expired)(
      licenseDay(license.expires_at),
    );
    const joining =
      license.state === 'expired' ? texts.noJoin : texts.joinUntil(licenseDay(license.grace_until));
    warnings.push({ key: 'license expiry', headline, why: `${joining} ${texts.protects}` });
  }
  if (hosts > license.host_limit) {
    warnings.push({
      key: 'license limit',
      headline: texts.over(hosts, license.host_limit),
      why: `${texts.noJoin} ${texts.protects}`,
    });
  }
  return warnings;
}
