/** The deepest nesting that is read, because deeper values overflow the stack later. natswarm's own bodies stay below 20. */
export const depthMax = 64;

const quote = 0x22;
const backslash = 0x5c;
const openBracket = 0x5b;
const closeBracket = 0x5d;
const openBrace = 0x7b;
const closeBrace = 0x7d;

/** Counts the brackets outside of strings, before anything is built. Returns the position of the first one beyond the limit. */
export function tooDeepAt(json: Uint8Array): number | undefined {
  let depth = 0;
  let isInString = false;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at];
    if (isInString) {
      if (byte === backslash) at += 1;
      else if (byte === quote) isInString = false;
    } else if (byte === quote) isInString = true;
    else if (byte === openBracket || byte === openBrace) {
      depth += 1;
      if (depth > depthMax) return at;
    } else if (byte === closeBracket || byte === closeBrace) depth -= 1;
  }
  return undefined;
}
