// Generates the list of root-equivalent permissions in docs/security.md. Run with UPDATE_DOCS=1 to rewrite it.

import { expect, test } from '@jest/globals';
import { rootPermissions } from '../../domain/interface/clients/permissions.ts';
import { generatedPage, readProjectFile } from '../support/project-files.ts';

const marker =
  '<!-- Generated from domain/interface/clients/permissions.ts by: UPDATE_DOCS=1 npx jest test/unit/docs-root-rights -->';
const words = rootPermissions.map((word) =>
  ['service', 'stack'].includes(word) ? `${word}:NAME` : word,
);

test('docs/security.md lists the permissions that are equivalent to root', () => {
  const page = 'docs/security.md';
  const [before, after = ''] = readProjectFile(page).split(`${marker}\n\n`);
  const list = words.map((word) => `\`${word}\``).join(', ');
  const wanted = `${before}${marker}\n\n${after.replace(/.*/, list)}`;
  expect(generatedPage(page, wanted)).toBe(wanted);
});
