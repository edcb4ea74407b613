/** The names in a comma-separated environment variable; all of them if it is unset. */
export function selected<Name extends string>(
  variable: string,
  all: readonly Name[],
): readonly Name[] {
  const names = (process.env[variable]?.split(',') ?? all) as readonly Name[];
  const unknown = names.find((name) => !all.includes(name));
  if (unknown !== undefined)
    throw new Error(`${variable}: "${unknown}" is not one of ${all.join()}`);
  return all.filter((name) => names.includes(name));
}
