/** The random part of a simple token. Source: etcd `server/auth/simple_token.go` (genTokenPrefix). */
import { customAlphabet } from "nanoid";

const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const LENGTH = 16;

export const newTokenPrefix: () => string = customAlphabet(LETTERS, LENGTH);
