/** `node:tls`, loaded on first use. Loading it parses all root certificates, which a process without TLS never needs. */
export const loadNodeTls = (): typeof import("node:tls") => process.getBuiltinModule("node:tls");
