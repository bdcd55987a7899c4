import type { TranscriptTarget } from "#test/unit/node/api/v2/support/transcript.ts";

/** Adds masks for the values in the gateway's responses that differ from one server to the next. */
export function withGatewayMasks(target: TranscriptTarget): TranscriptTarget {
  return {
    ...target,
    masks: [
      [/"(raft_?[a-zA-Z]+|dbSize|dbSizeInUse)":"\d+"/g, '"$1":"N"'],
      [/"hash":\d+/g, '"hash":N'],
      [/("(?:ID":"\d+", ?)?"TTL":")(?:\d\d|100)"/g, '$1about 100"'],
    ],
  };
}
