/** What can be wrong with a certificate. Scripts see these codes. Pure. */
export type CertificateFaultCode =
  | "usage_missing"
  | "name_missing"
  | "not_yet_valid"
  | "expired"
  | "expires_soon"
  | "key_readable"
  | "key_differs"
  | "root_missing"
  | "revoked"
  | "other_authority";
