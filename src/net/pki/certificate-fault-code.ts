/** The codes for the problems that a certificate can have. They are visible to scripts. Pure. */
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
