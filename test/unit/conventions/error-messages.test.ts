/** Checks the messages that the reference lists, and the pages that doctor recommends. */
import { expect, test } from "vitest";
import { extractCommands } from "#test/support/lab/typed.ts";
import { projectFiles, read } from "./support/files.ts";

const SESSIONS = ["test/release/guides/error-messages.md", "test/release/guides/error-messages-3.7.md"];

const pages = projectFiles.filter((file) => /^docs\/troubleshoot\/\w+-errors\.md$/.test(file));
const messages = pages.flatMap((page) => read(page).match(/(?<=^### `).+(?=`$)/gm) ?? []);
const sources = projectFiles.filter((file) => /^src\/.*\.ts$/.test(file));
const isDoctor = (file: string): boolean => file.includes("/cli/doctor/");

test("every listed message is in quorate's code or is reproduced by a test", () => {
  // Doctor and comments only quote messages.
  const lines = [
    ...sources.filter((file) => !isDoctor(file)).map(read),
    ...SESSIONS.flatMap((session) => extractCommands(read(session))).map(({ expected }) => expected),
    // This test reproduces etcd's TLS alerts.
    read("test/e2e/node/tls.test.ts"),
  ]
    .flatMap((text) => text.split("\n"))
    .filter((line) => !/^\s*(?:\/[/*]|\*)/.test(line));
  const unknown = messages
    .map((message) => message.split(" … "))
    .filter((parts) => !lines.some((line) => parts.every((part) => line.includes(part))));
  expect(messages.length).toBeGreaterThan(90);
  expect(unknown).toEqual([]);
});

test("no code cuts a message at its semicolon; read `problem` or `advice` instead", () => {
  // The pattern `; *` separates cookies.
  const cutting = /\.(?:split|replace|replaceAll|match|indexOf|lastIndexOf)\(["`/]; (?!\*)|\(\.[*+]\??\); /;
  expect(sources.filter((file) => cutting.test(read(file)))).toEqual([]);
});
