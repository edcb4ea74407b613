/**
 * Characters to remove from untrusted texts that a terminal prints. `docker node ls` writes them unchanged, so an escape sequence
 * could clear the screen or fake rows. The set has the control characters of ASCII and Latin-1 (U+009B also begins a
 * sequence), line separators, marks that change the text direction, and unpaired surrogates.
 */
const controls = /[\p{Cc}\p{Cs}\u2028\u2029\u202a-\u202e\u2066-\u2069]/u;
const allControls = new RegExp(controls, 'gu');

// oxlint-disable-next-line no-control-regex
const sequences = /\u001b(?:\[[0-?]{0,64}[@-~]|\][^\u0007\u001b]*(?:\u0007|\u001b\\)|\([A-Z])/g;

/** Removes colors, cursor movements, titles and links. Node's `stripVTControlCharacters` takes quadratic time for some lines. */
export const withoutEscapes = (text: string): string => text.replace(sequences, '');

/** Replaces control characters with U+FFFD, except for line breaks and tabs. */
export const printableText = (text: string): string =>
  text.replace(allControls, (char) => (char === '\n' || char === '\t' ? char : '\ufffd'));

export const printableLine = (text: string): string => text.replace(allControls, '\ufffd');

export const isPrintable = (name: string): boolean => !controls.test(name);

/** Escapes the control characters that remain in a JSON text, except for line breaks. */
export const printableJson = (json: string): string =>
  json.replace(allControls, (char) =>
    char === '\n' ? char : `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
