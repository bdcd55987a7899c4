/** The wording of TLS errors. */
import { expect, test } from "vitest";
import { describeTlsError } from "#net/pki/tls-error.ts";

const failed = (code: string, message: string): Error => Object.assign(new Error(message), { code });

test.each([
  [
    failed(
      "ERR_SSL_SSL/TLS_ALERT_BAD_CERTIFICATE",
      "0ABC:error:0A000412:SSL routines:ssl3_read_bytes:ssl/tls alert bad certificate:rec_layer_s3.c:918:SSL alert number 42\n",
    ),
    "remote error: tls: bad certificate",
  ],
  [failed("ERR_SSL_X", "x:SSL alert number 200"), "remote error: tls: alert(200)"],
  [failed("ERR_SSL_HTTP_REQUEST", "http request"), "tls: first record does not look like a TLS handshake"],
  [failed("ECONNRESET", "socket hang up"), "EOF"],
  [
    failed("CERT_HAS_EXPIRED", "certificate has expired"),
    "x509: certificate has expired or is not yet valid",
  ],
  [new Error("something else"), "something else"],
])("the TLS failure %s is reported in Go's wording", (error, text) => {
  expect(describeTlsError(error)).toBe(text);
});
