/**
 * Lets a message name a setting the way that the user wrote it: as a command-line flag, or as an option of the API.
 * Pure.
 */

let isCommand = false;

/** Makes all later messages of this process name flags instead of API options. */
export function useFlagNames(): void {
  isCommand = true;
}

export const getSettingName = (flag: string, option: string): string => (isCommand ? flag : option);
