import { PooledEncoder } from "#wire/proto/pooled-encoder.ts";

export const responseEncoder = new PooledEncoder();
