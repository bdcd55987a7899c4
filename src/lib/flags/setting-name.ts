/** Lets a message name a setting as its reader wrote it: as a flag of a command, or as an option of the API. Pure. */

let isCommand = false;

/** Applies to all later messages of this process. */
export function useFlagNames(): void {
  isCommand = true;
}

export const settingName = (flag: string, option: string): string => (isCommand ? flag : option);
