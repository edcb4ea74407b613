// Generates the tables of operations in docs/bus.md and docs/api.md. Run with UPDATE_DOCS=1 to rewrite them.

import { expect, test } from '@jest/globals';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Definition } from '../../domain/operations/definition.ts';
import { busOperations, definitionOf, operationNames } from '../../domain/operations/mod.ts';
import { nameOn, type Transport } from '../../domain/operations/request.ts';
import { projectRoot, readProjectFile } from '../support/project-files.ts';

function fieldsOf(definition: Definition, transport: Transport): string {
  const { request, needsOneOf = [], http, isList } = definition;
  const isHttp = transport === 'http';
  if (isHttp && isList) return '`filters`?';
  const fields = Object.entries(request).flatMap(([field, { type }]) => {
    if (isHttp && http?.route.includes(`{${field}}`)) return [];
    if (isHttp && field === http?.body) return `the ${field} as body`;
    if (needsOneOf.includes(field))
      return field === needsOneOf[0] ? `\`${needsOneOf.join('` or `')}\`` : [];
    return `\`${nameOn(transport, definition, field)}\`${type === 'optional' ? '?' : ''}`;
  });
  const isStrict = definition.released !== 'everywhere' && definition.released !== transport;
  return (fields.join(', ') || '–') + (isStrict ? ' †' : '');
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

const tables = {
  'docs/bus.md': [
    '| Operation | Fields (`?` means optional) | Permission | Description |\n|---|---|---|---|',
    ...[...busOperations].map(
      ([name, one]) =>
        `| \`${name}\` | ${fieldsOf(one, 'bus')} | ${permissionOf(one)} | ${summaryOf(one)} |`,
    ),
  ],
  'docs/api.md': [
    '| Route | Fields (`?` means optional) | Description |\n|---|---|---|',
    ...operationNames
      .map(definitionOf)
      .flatMap((one) =>
        one.http ? `| \`${one.http.route}\` | ${fieldsOf(one, 'http')} | ${summaryOf(one)} |` : [],
      ),
  ],
};

const marker =
  '<!-- Generated from domain/operations/ by: UPDATE_DOCS=1 npx jest test/unit/docs-operations -->';

test.each(Object.entries(tables))('%s has the table of operations', (page, rows) => {
  const [before, after = ''] = readProjectFile(page).split(`${marker}\n\n`);
  const wanted = `${before}${marker}\n\n${rows.join('\n')}\n${after.replace(/^(?:\|.*\n)+/, '')}`;
  if (process.env['UPDATE_DOCS'] === '1') writeFileSync(join(projectRoot, page), wanted);
  expect(readProjectFile(page)).toBe(wanted);
});
