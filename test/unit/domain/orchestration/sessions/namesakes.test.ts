import { describe, expect, test } from '@jest/globals';
import { withNamesakes } from '../../../../../domain/orchestration/sessions/namesakes.ts';
import type { NodeDescription, NodeState } from '../../../../../domain/model/objects.ts';
import { nodeMatches, parseConstraints } from '../../../../../domain/spec/constraint.ts';
import { type Change, patchNode } from '../../../../../domain/store/changes.ts';
import { Store } from '../../../../../domain/store/store.ts';

/** Nodes that come and go, a second between two of their changes. */
class Nodes {
  readonly #store = new Store();
  #at = 1_000_000;

  #write(...changes: readonly Change[]): void {
    const index = this.#store.index + 1;
    this.#store.apply({
      index,
      at: this.#at,
      changes: withNamesakes(this.#store, changes),
    });
    this.#at += 1_000;
  }
  join(id: string, addr: string): void {
    const status = { state: 'unknown', message: '', addr } as const;
    const spec = { Labels: {}, Role: 'worker', Availability: 'active' } as const;
    this.#write({ op: 'put', kind: 'node', object: { id, spec, role: 'worker', status } });
  }
  say(id: string, hostname: string, addr = `10.0.0.${id}`): void {
    const description = { hostname, addr } as NodeDescription;
    this.#write(patchNode(id, { description, status: { state: 'ready', message: '', addr } }));
  }
  enter(id: string, hostname: string, addr?: string): void {
    this.join(id, addr ?? `10.0.0.${id}`);
    this.say(id, hostname, addr);
  }
  become(id: string, state: NodeState): void {
    const { status } = this.#store.node(id) ?? { status: { message: '', addr: '' } };
    this.#write(patchNode(id, { status: { ...status, state } }));
  }
  remove(id: string): void {
    this.#write({ op: 'delete', kind: 'node', id });
  }
  pass(ms: number): void {
    this.#at += ms;
  }
  found(constraint: string): string {
    const constraints = parseConstraints([constraint]);
    const all = [...this.#store.list('node')].filter((node) => nodeMatches(constraints, node));
    return all.map(({ id }) => id).join(' ');
  }
}

function cluster(): Nodes {
  const nodes = new Nodes();
  nodes.enter('1', 'db');
  nodes.enter('2', 'web');
  nodes.pass(600_000);
  return nodes;
}

describe('a hostname that another node has', () => {
  test('finds the first node only, whoever says it besides, and however it is written', () => {
    const nodes = cluster();
    nodes.enter('3', 'db');
    nodes.say('2', 'DB');
    expect(nodes.found('node.hostname==db')).toBe('1');
    expect(nodes.found('node.hostname!=db')).toBe('');
    nodes.say('2', 'web');
    expect(nodes.found('node.hostname==web')).toBe('2');
  });

  test('is not had by waiting until its node is down', () => {
    const nodes = cluster();
    nodes.say('2', 'db');
    nodes.become('1', 'down');
    nodes.say('2', 'web');
    nodes.say('2', 'db');
    expect(nodes.found('node.hostname==db')).toBe('1');
  });

  test('is that of a node that joins when the old one is down; the old one comes back without it', () => {
    const nodes = cluster();
    nodes.become('1', 'down');
    nodes.enter('3', 'db');
    expect(nodes.found('node.hostname==db')).toBe('3');
    nodes.say('1', 'db');
    expect(nodes.found('node.hostname==db')).toBe('3');
  });

  test('is not had by joining just before its node is down', () => {
    const nodes = cluster();
    nodes.enter('3', 'db');
    nodes.become('1', 'down');
    expect(nodes.found('node.hostname==db')).toBe('1');
    nodes.enter('4', 'db');
    expect(nodes.found('node.hostname==db')).toBe('4');
  });

  test('is free when its node is removed, or has another one: who has waited longest has it', () => {
    const nodes = cluster();
    nodes.enter('3', 'db');
    nodes.enter('4', 'db');
    nodes.remove('1');
    expect(nodes.found('node.hostname==db')).toBe('3');
    nodes.say('3', 'other');
    expect(nodes.found('node.hostname==db')).toBe('4');
  });
});

test('nor is the address of another node had by saying it; a range has all nodes that are in it', () => {
  const nodes = cluster();
  nodes.say('2', 'web', '10.0.0.1');
  expect(nodes.found('node.ip==10.0.0.1')).toBe('1');
  expect(nodes.found('node.ip==10.0.0.0/24')).toBe('1 2');
});

test('nodes that an earlier version has let have one name: the older one has it from the next word on', () => {
  const store = new Store();
  const node = (id: string): Change => ({
    op: 'put',
    kind: 'node',
    object: {
      id,
      spec: { Labels: {}, Role: 'worker', Availability: 'active' },
      role: 'worker',
      status: { state: 'ready', message: '', addr: `10.0.0.${id}` },
      description: { hostname: 'db' } as NodeDescription,
    },
  });
  store.apply({ index: 1, at: 1, changes: [node('1')] });
  store.apply({ index: 2, at: 2, changes: [node('2')] });
  for (const [at, id] of ['1', '2', '1'].entries()) {
    const description = { hostname: 'db', featureLevel: at } as NodeDescription;
    const changes = withNamesakes(store, [patchNode(id, { description })]);
    store.apply({ index: 3 + at, at: 10, changes });
  }
  const found = [...store.list('node')].filter((each) =>
    nodeMatches(parseConstraints(['node.hostname==db']), each),
  );
  expect(found.map(({ id }) => id)).toEqual(['1']);
});
