import type { components } from '$openapi';

export type Certificate = components['schemas']['Certificate'];
export type Acme = components['schemas']['Acme'];
export type Names = components['schemas']['CertificateNames'];
