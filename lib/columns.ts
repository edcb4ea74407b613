/**
 * Formats rows of cells as lines with aligned columns.
 * @param widths minimum widths, which are updated in place, so that later rows can be aligned with these
 */
export function columns(
  rows: readonly (readonly string[])[],
  gap = '  ',
  widths: number[] = [],
): string[] {
  for (const row of rows)
    for (const [i, cell] of row.entries()) widths[i] = Math.max(widths[i] ?? 0, cell.length);
  return rows.map((row) =>
    row
      .map((cell, i) => cell.padEnd(widths[i] ?? 0))
      .join(gap)
      .trimEnd(),
  );
}

export const section = (title: string, lines: readonly string[]): readonly string[] =>
  lines.length > 0 ? ['', title, ...lines.map((line) => `  ${line}`)] : [];
