import { expect, test } from '@jest/globals';
import { handlers } from '../../../api/operations/run.ts';
import { commands } from '../../../domain/interface/commands/mod.ts';
import { definitionOf, operationNames } from '../../../domain/interface/operations/mod.ts';

test('each operation has a handler, or a command of its name', () => {
  const isOfConnection = (name: (typeof operationNames)[number]): boolean =>
    ['any', 'logs'].includes(definitionOf(name).permission);
  expect(
    operationNames.filter((name) => !handlers[name] && !commands[name] && !isOfConnection(name)),
  ).toEqual([]);
});

test('each operation can be reached, and no two share a route', () => {
  const definitions = operationNames.map(definitionOf);
  expect(definitions.filter(({ permission, http }) => permission === 'socket' && !http)).toEqual(
    [],
  );
  const routes = definitions.flatMap(({ http }) => http?.route ?? []);
  expect(new Set(routes).size).toBe(routes.length);
});
