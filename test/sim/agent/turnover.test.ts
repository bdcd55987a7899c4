import { describe, expect, test } from "vitest";
import { listVoters } from "./etcd/log.ts";
import { Operator } from "./operator.ts";
import { story } from "./script.ts";

describe("quorate leave", () => {
  test(
    "waits while an earlier place is open, and goes on once it is filled",
    story(async ({ world, operator, wait }, first) => {
      expect(await operator.leave("m3")).toBeUndefined();
      expect(await operator.leave("m1")).toMatchObject({ code: "timeout" });
      expect(listVoters(first.committed)).toHaveLength(2);
      const leaving = operator.leave("m1");
      await wait(11);
      world.addHost().powerOn();
      expect(await leaving).toBeUndefined();
      expect(world.states.counts).toHaveProperty("leader moved");
    }),
  );

  test(
    "lets only one of two members go that leave at the same time",
    story(async ({ world }, first) => {
      const errors = await Promise.all(["m2", "m3"].map((name) => new Operator(world, name).leave(name)));
      expect(errors.filter((error) => error === undefined)).toHaveLength(1);
      expect(listVoters(first.committed)).toHaveLength(2);
    }),
  );

  test(
    "removes dead members although places are open, and a live one only if it is forced",
    story(
      async ({ world, operator, m2, m3, lose }) => {
        await lose(m2, m3);
        expect(await operator.leave("m4")).toMatchObject({ code: "timeout" });
        expect(await operator.leave("m2")).toBeUndefined();
        expect(await operator.leave("m3")).toBeUndefined();
        expect(await operator.leave("m4")).toMatchObject({ code: "timeout" });
        expect(await operator.leave("m4", { force: true })).toBeUndefined();
        expect(world.leaders).toHaveLength(1);
      },
      { size: 5 },
    ),
  );

  test(
    "does not take a member for dead that only the operator cannot reach",
    story(async ({ world, operator, m2 }) => {
      await operator.leave("m3");
      world.network.block((from, to) => from === operator && to === m2);
      expect(await operator.leave("m2")).toMatchObject({ code: "timeout" });
    }),
  );

  test(
    "knows the size without the service",
    story(async ({ world, operator, m1 }) => {
      world.service.isDown = true;
      expect(await operator.leave("m3", { machine: m1 })).toBeUndefined();
      expect(await operator.leave("m2", { machine: m1 })).toMatchObject({ code: "timeout" });
      world.service.isDown = false;
    }),
  );

  test(
    "can be repeated by name and by ID, but rejects a mistyped name",
    story(async ({ operator, m3 }) => {
      const id = m3.member?.id ?? "";
      for (const name of ["m3", "m3", id]) expect(await operator.leave(name)).toBeUndefined();
      expect(await operator.leave("n3")).toMatchObject({ code: "member_unknown" });
    }),
  );
});
