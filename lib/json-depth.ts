/** The deepest nesting that is read, because deeper values overflow the stack later. natswarm's own bodies stay below 20. */
export const depthMax = 64;

/** Counts the brackets outside of strings, before anything is built. Returns the position of the first one beyond the limit. */
export function tooDeepAt(json: Uint8Array): number | undefined {
  let depth = 0;
  let isText = false;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at];
    if (isText) {
      if (byte === 0x5c) at += 1;
      else if (byte === 0x22) isText = false;
    } else if (byte === 0x22) isText = true;
    else if (byte === 0x5b || byte === 0x7b) {
      if ((depth += 1) > depthMax) return at;
    } else if (byte === 0x5d || byte === 0x7d) depth -= 1;
  }
  return undefined;
}
