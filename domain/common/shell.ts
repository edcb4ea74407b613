/** Puts a text in single quotes for a shell. Backslashes stay outside of the quotes, where fish treats them like sh. */
export const shellQuoted = (text: string): string => `'${text.replaceAll(/['\\]/g, "'\\$&'")}'`;

/** Matches words that need no quotes in any shell. zsh expands a leading `=`, and fish a leading `%`. */
const plain = /^(?![=%])[\w@%+=:,./-]+$/;

/** Quotes, if necessary, an argument of a command that is printed for the user to run. Paths and hostnames can hold any character. */
export const shellWord = (text: string): string => (plain.test(text) ? text : shellQuoted(text));

export const shellWords = (texts: readonly string[]): string => texts.map(shellWord).join(' ');
