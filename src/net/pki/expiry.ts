/** When the end of a certificate is near enough to be reported. Pure. */

/** A certificate "expires soon" in this many last days, which leaves enough time for a manual renewal. */
export const EXPIRES_SOON_DAYS = 30;
/** A short-lived certificate only expires soon in this last share of its lifetime. */
export const EXPIRES_SOON_SHARE = 0.1;
