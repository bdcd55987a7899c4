/** What a simple token begins with: what nobody can guess. Source: etcd `server/auth/simple_token.go` (genTokenPrefix). */
import { customAlphabet } from "nanoid";

const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const LENGTH = 16;

export const newTokenPrefix: () => string = customAlphabet(LETTERS, LENGTH);
