const timestamp =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?::(\d\d)(?:\.(\d{1,9}))?)?(Z| UTC|([+-])([01]\d|2[0-3]):?([0-5]\d))?)?$/i;

/**
 * Parses a timestamp that a user has typed to milliseconds since 1970. Returns undefined for any other text, and for a day or time that
 * does not exist. It accepts `2026-12-24T18:00`, with a space for the `T`, and optionally with seconds, decimals and `Z`, ` UTC`, `+01:00` or `+0100`.
 * A time without a zone is local time, and a date alone is midnight UTC.
 *
 * `Date.parse` would guess at other texts, and the dashboard and the SDK also run in browsers without Temporal.
 */
export function timestampIn(text: string): number | undefined {
  const match = timestamp.exec(text.trim());
  if (match === null) return undefined;
  const [, day, time, seconds = '00', decimals = '', zoneName, sign, hours, minutes] = match;
  const wallTime = `${day}T${time ?? '00:00'}:${seconds}.${decimals.padEnd(3, '0').slice(0, 3)}`;
  const utc = new Date(`${wallTime}Z`);
  // A Date turns 30 February into 2 March.
  if (utc.toJSON() !== `${wallTime}Z`) return undefined;
  if (time !== undefined && zoneName === undefined) return new Date(wallTime).getTime();
  const offsetMs = (Number(hours ?? 0) * 60 + Number(minutes ?? 0)) * 60_000;
  return utc.getTime() + (sign === '-' ? offsetMs : -offsetMs);
}
