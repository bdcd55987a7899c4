/**
 * The settings that a token's creator chooses. Each entry of `TOKEN_SETTINGS` is a parameter of `/new`, where `clientPort`
 * is spelled `client-port`. Both stores, the idempotency hash, the storage limit and OpenAPI also follow it. Pure.
 */
import * as v from "valibot";

const PORT = v.config(v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535)), {
  message: "expected a port from 1 to 65535",
});

export const TOKEN_SETTINGS = v.object({
  label: defineSetting(v.string(), "label that helps the operator find the token"),
  domain: defineSetting(
    v.string(),
    "domain for the SRV records, which makes the token permanent; needs --dns-allow-domain",
  ),
  clientPort: defineSetting(PORT, "port in client SRV records"),
  clientScheme: defineSetting(
    v.picklist(["http", "https"], "expected http or https"),
    "scheme of the client SRV records; by default that of the peer URLs",
  ),
  clientHost: defineSetting(
    v.picklist(["peer", "advertised"], "expected peer or advertised"),
    "whether the client records lead to the hosts of the members' peer URLs, or to the client URLs that they advertise; by default peer",
  ),
  srvName: defineSetting(v.string(), "name that members and clients pass as --discovery-srv-name"),
  follow: defineSetting(
    v.boolean("expected true or false"),
    "whether the service may look at the running cluster, so that the client records follow it; by default true",
  ),
});

export type TokenSettings = Readonly<v.InferOutput<typeof TOKEN_SETTINGS>>;

/** Returns the name of a setting's parameter: `client-port` for `clientPort`. */
export function toParameterName(field: string): string {
  return field.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/**
 * A setting is optional, because the tokens that are already stored lack it.
 * @param value The schema of a string, a whole number or a boolean, with messages that say what is expected. It also
 *   checks stored tokens, so it must not transform the value, and must never become stricter.
 */
function defineSetting<T extends string | number | boolean>(value: v.GenericSchema<T>, description: string) {
  return v.optional(v.pipe(value, v.description(description)));
}
