// Generates docs/labels.md from the label definitions. Run with UPDATE_DOCS=1 to rewrite the page.

import { expect, test } from '@jest/globals';
import { knownLabels } from '../../domain/spec/labels/known.ts';
import { labelDescriptions } from '../../domain/spec/labels/descriptions.ts';
import { generatedPage } from '../support/project-files.ts';

const table = (names: readonly string[]): string =>
  [
    '| Label | Value | Description |',
    '|---|---|---|',
    ...Object.entries(labelDescriptions)
      .filter(([name]) => names.includes(name))
      .map(([name, { value, description }]) => `| \`${name}\` | ${value} | ${description} |`),
  ].join('\n');

const page = `# Label reference

<!-- Generated from domain/spec/labels/descriptions.ts by: UPDATE_DOCS=1 npx jest test/unit/docs-labels -->

Labels that begin with \`natswarm.\` configure features that have no Docker flag. natswarm rejects a label that is unknown or set on the
wrong kind of object, and suggests a correction. For daemon options, see [Settings](settings.md).

## Service labels

Set these with \`docker service create --label\` or \`docker service update --label-add\`, or under \`deploy.labels\` in a Compose file.

${table(knownLabels.service)}

## Container labels

Set these with \`docker service create --container-label\` or \`docker service update --container-label-add\`, or under the service's
\`labels\` in a Compose file.

${table(knownLabels.container)}

## Volume labels

Set these under \`labels\` in a Compose file's top-level \`volumes\`, or with \`--mount volume-label=KEY=VALUE\`. They apply while
[recovery](recovery.md) is enabled. Changing them restarts no task.

${table(knownLabels.volume)}

## Node labels

Set these with \`docker node update --label-add\`, or with the daemon's \`--label\` option before the node joins.

${table(knownLabels.node)}

## Swarm labels

On a manager, \`natswarm swarm label KEY=VALUE\` sets a label, \`natswarm swarm label --rm KEY\` removes it, and \`natswarm swarm label\`
lists them all. \`docker swarm update\` preserves these labels but cannot change them.

${table(knownLabels.cluster)}
`;

test('docs/labels.md is up to date (regenerate it with UPDATE_DOCS=1)', () => {
  expect(generatedPage('docs/labels.md', page)).toBe(page);
});

test('the reference lists exactly the labels that are accepted', () => {
  const accepted = new Set<string>(Object.values(knownLabels).flat());
  expect(new Set(Object.keys(labelDescriptions))).toEqual(accepted);
  expect([...accepted].filter((name) => !page.includes(`\n| \`${name}\` |`))).toEqual([]);
});
