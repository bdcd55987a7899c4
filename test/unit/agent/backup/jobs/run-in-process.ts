import { JOBS, type Jobs } from "#agent/backup/jobs/job-table.ts";

/** Stands in for `runJob` and `runBackupJob`, because starting a process costs more than most tests do. */
export async function runInProcess(name: keyof Jobs, input: unknown): Promise<never> {
  const job = Reflect.get(await JOBS[name](), name) as (given: unknown) => Promise<never>;
  return job(input);
}
