/** New members of one client in an hour. */
import { expect, test } from "vitest";
import { RegistrationLimit } from "#discovery/access/registration-limit.ts";

const HOUR_MS = 3_600_000;

test("a client beyond the hourly registration limit is rejected with the time to retry", () => {
  const registrations = new RegistrationLimit(2);
  for (const from of ["10.0.0.1", "10.0.0.1", "10.0.0.2", "10.0.0.2"]) registrations.add(from, 0);
  expect(() => registrations.add("10.0.0.1", 30_000)).toThrow(
    expect.objectContaining({
      code: "too_many_registrations",
      message:
        "2 new members registered or reported from 10.0.0.1 within an hour, which reaches --registration-limit; try again in 60 min",
      retryAfterSeconds: 3570,
    }),
  );
  registrations.add("10.0.0.1", HOUR_MS);
});

test("setting the clock back does not lock a client out", () => {
  const registrations = new RegistrationLimit(1);
  registrations.add("10.0.0.1", 100 * HOUR_MS);
  registrations.add("10.0.0.1", 5);
  expect(() => registrations.add("10.0.0.1", 6)).toThrow("try again in 60 min");
});

test("a registration limit of 0 means unlimited", () => {
  const registrations = new RegistrationLimit(0);
  expect(() => {
    for (let n = 0; n < 100; n++) registrations.add("10.0.0.1", 0);
  }).not.toThrow();
});
