// Generates the table of operations in docs/bus-operations.md. Run with UPDATE_DOCS=1 to rewrite it.

import { expect, test } from '@jest/globals';
import type { Definition } from '../../domain/interface/operations/definition.ts';
import {
  busOperations,
  definitionOf,
  operationNames,
} from '../../domain/interface/operations/mod.ts';
import { generatedPage, readProjectFile } from '../support/project-files.ts';

function fieldsOf({ request, needsOneOf = [] }: Definition): string {
  const fields = Object.entries(request).flatMap(([field, { type }]) => {
    if (needsOneOf.includes(field))
      return field === needsOneOf[0] ? `\`${needsOneOf.join('` or `')}\`` : [];
    return `\`${field}\`${type === 'optional' ? '?' : ''}`;
  });
  return fields.join(', ') || '–';
}

/** Marks the name or the route under which the operation refuses unknown fields. */
const strictMark = ({ ignoresUnknown }: Definition, transport: 'bus' | 'http'): string =>
  ignoresUnknown === 'everywhere' || ignoresUnknown === transport ? '' : ' †';

function routeOf(definition: Definition): string {
  const { http } = definition;
  if (http === undefined) return '';
  const body = http.body === undefined ? '' : ` (body: \`${http.body}\`)`;
  const capitals = http.isCapitalized ? ' (capitalized)' : '';
  return `\`${http.route}\`${strictMark(definition, 'http')}${body}${capitals}`;
}

const permissionOf = ({ permission, effect }: Definition): string =>
  ({
    read: '`read`',
    service: effect === 'read' ? '`read`, `service:NAME`' : '`service:NAME`',
    logs: '`logs`, `service:NAME`',
    admin: '`admin`',
    any: '–',
    socket: '',
  })[permission];
const summaryOf = ({ summary, effect }: Definition): string =>
  summary + (effect === 'destroy' ? ' (destructive)' : '');

const rows = [
  '| Operation | HTTP route | Fields (`?` means optional) | Permission | Description |\n|---|---|---|---|---|',
  ...operationNames.map((name) => {
    const one = definitionOf(name);
    const onBus = busOperations.has(name) ? `\`${name}\`${strictMark(one, 'bus')}` : 'HTTP only';
    const cells = [onBus, routeOf(one), fieldsOf(one), permissionOf(one), summaryOf(one)];
    return `| ${cells.join(' | ')} |`;
  }),
];

const marker =
  '<!-- Generated from domain/interface/operations/ by: UPDATE_DOCS=1 npx jest test/unit/docs-operations -->';

test('docs/bus-operations.md has the table of operations', () => {
  const page = 'docs/bus-operations.md';
  const [before, after = ''] = readProjectFile(page).split(`${marker}\n\n`);
  const wanted = `${before}${marker}\n\n${rows.join('\n')}\n${after.replace(/^(?:\|.*\n)+/, '')}`;
  expect(generatedPage(page, wanted)).toBe(wanted);
});
