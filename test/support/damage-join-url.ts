/** The ways in which people, shells and editors damage a join URL. */

/** Returns damaged variants of a join URL, as pairs of the expected error text and the damaged URL. */
export function damageJoinUrl(joinUrl: string): readonly (readonly [string, string])[] {
  const { username: secret, host } = new URL(joinUrl);
  const replaceDigit = (text: string): string =>
    joinUrl.replace(secret, secret.slice(0, 32) + text + secret.slice(33));
  return [
    ["it is cut off", joinUrl.slice(0, 50)],
    ["it is cut off", joinUrl.replace(host, "")],
    ["it contains quotes", `"${joinUrl}"`],
    ["it contains a space, a line break", replaceDigit("\n")],
    ["it does not begin with quorate://", joinUrl.toUpperCase()],
    ["it does not begin with quorate://", joinUrl.slice(40)],
    ["it does not begin with quorate://", `http://${secret}@${host}`],
    ["it does not begin with quorate://", `http://${secret.slice(1)}@${host}/path`],
    ["it does not begin with quorate://", `http://${host}/${secret}`],
    ["it does not begin with quorate://", `QUORATE_JOIN_URL=${joinUrl}`],
    ["it does not begin with quorate://", secret],
    ['it has no "@"', joinUrl.replace("@", "%40")],
    ["its secret has characters that are not hex digits", replaceDigit("O")],
    ["its secret has upper-case letters", joinUrl.replace(secret, secret.toUpperCase())],
    ["its secret has 63 digits instead of 64", replaceDigit("")],
    ["its secret has a typo", replaceDigit(secret[32] === "0" ? "1" : "0")],
    ["a token or another secret follows", `${joinUrl}/${joinUrl}`],
    ["a token or another secret follows", `${joinUrl}/${"a".repeat(48)}`],
    ['the text after "@" is not', `${joinUrl}:port`],
  ];
}

/** Whether the text has 16 successive digits of the secret, in either case. */
export function revealsSecret(text: string, secret: string): boolean {
  const pieces = [...secret.matchAll(/(?=(.{16}))/g)].map(([, piece]) => piece);
  return new RegExp(pieces.join("|"), "i").test(text);
}
