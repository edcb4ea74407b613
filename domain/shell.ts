/** Backslashes stay outside of the quotes, where fish treats them like sh. */
export const shellQuoted = (text: string): string => `'${text.replaceAll(/['\\]/g, "'\\$&'")}'`;

/** No shell gives these a meaning, except that zsh expands a leading `=`, and fish a leading `%`. */
const plain = /^(?![=%])[\w@%+=:,./-]+$/;

/** An argument of a command that is printed for the user to run. Paths and hostnames can hold any character. */
export const shellWord = (text: string): string => (plain.test(text) ? text : shellQuoted(text));

export const shellWords = (texts: readonly string[]): string => texts.map(shellWord).join(' ');
