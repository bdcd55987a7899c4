/**
 * Loaded into a service with `--import`. Decoding a body or a gRPC value then makes a long run of `~` 32 times as large, and
 * registrations wait for the store forever, so that they keep what has been decoded.
 */
import { Discovery } from "#discovery/service/service.ts";

const waiting: unknown[] = [];

// oxlint-disable-next-line typescript/unbound-method -- it is called with its receiver below
const { decode } = TextDecoder.prototype;
TextDecoder.prototype.decode = function (...args) {
  // Going through a Buffer keeps V8 from sharing the repeated parts.
  return Buffer.from(decode.apply(this, args).replaceAll(/~{100,}/g, (run) => run.repeat(32))).toString();
};

Discovery.prototype.register = (request) => new Promise((resolve) => void waiting.push(request, resolve));
