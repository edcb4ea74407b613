const isBlank = (value: unknown): boolean =>
  value === undefined || value === null || value === '' || value === false;

/** Returns the paths of the values in `before` that `after` lacks or has changed. It uses no schema, so newer API fields count too. */
export function lostFields(before: unknown, after: unknown, path = ''): readonly string[] {
  if (isBlank(before) || before === after) return [];
  if (typeof before !== 'object') return [path];
  return Object.entries(before as object).flatMap(([key, value]) =>
    lostFields(
      value,
      (after as Record<string, unknown> | null | undefined)?.[key],
      path === '' ? key : `${path}.${key}`,
    ),
  );
}
