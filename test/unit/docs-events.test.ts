// Generates the tables of event types and fields in docs/bus.md. Run with UPDATE_DOCS=1 to rewrite them.

import { expect, test } from '@jest/globals';
import { toJsonSchema } from '@valibot/to-json-schema';
import * as v from 'valibot';
import { causeFields, eventKinds } from '../../domain/interface/events/schemas.ts';
import type { FieldSchemas } from '../../domain/common/read-fields.ts';
import { generatedPage, readProjectFile } from '../support/project-files.ts';

function fieldCells(fields: FieldSchemas): readonly string[] {
  const { properties = {}, required } = toJsonSchema(v.object(fields), { errorMode: 'ignore' });
  return Object.entries(properties).map(([name, schema]) => {
    const { type, description } = schema as Readonly<Record<'type' | 'description', string>>;
    expect([type, description]).toEqual([expect.any(String), expect.any(String)]);
    return `\`${name}\`${required?.includes(name) ? '' : '?'} | ${type} | ${description}`;
  });
}

const ownFields = (fields: FieldSchemas): FieldSchemas =>
  Object.fromEntries(Object.entries(fields).filter(([name]) => !(name in causeFields)));

/** One row for each field, which names all kinds that have it. */
function sharedRows(kinds: readonly (readonly [string, FieldSchemas])[]): readonly string[] {
  const kindsOf = new Map<string, readonly string[]>();
  for (const [kind, fields] of kinds)
    for (const cells of fieldCells(fields))
      kindsOf.set(cells, [...(kindsOf.get(cells) ?? []), `\`${kind}\``]);
  const rows = [...kindsOf].map(([cells, names]) => ({ cells, names }));
  return rows
    .toSorted((a, b) => b.names.length - a.names.length)
    .map(({ cells, names }) => {
      const label = names.length === kinds.length ? 'All kinds' : names.join(', ');
      return `| ${label} | ${cells} |`;
    });
}

const start =
  '<!-- Generated from domain/interface/events/ by: UPDATE_DOCS=1 npx jest test/unit/docs-events -->';
const end = '<!-- End of the generated part -->';

test('docs/bus.md lists every event type and field', () => {
  const kinds = Object.entries(eventKinds);
  const block = [
    '| Kind | Actions |\n|---|---|',
    ...kinds.map(([kind, { actions }]) => `| \`${kind}\` | \`${actions.join('`, `')}\` |`),
    '\n| Kind | Field (`?` means optional) | Type | Description |\n|---|---|---|---|',
    ...fieldCells(causeFields).map((cells) => `| All kinds | ${cells} |`),
    ...sharedRows(kinds.map(([kind, { data }]) => [kind, ownFields(data.entries)])),
  ].join('\n');
  const page = readProjectFile('docs/bus.md');
  const [before, rest = ''] = page.split(start);
  const wanted = `${before}${start}\n\n${block}\n\n${rest.slice(rest.indexOf(end))}`;
  expect(generatedPage('docs/bus.md', wanted)).toBe(wanted);
});
