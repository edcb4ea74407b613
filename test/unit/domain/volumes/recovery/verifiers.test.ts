import { expect, test } from '@jest/globals';
import type { Labels, Mount } from '../../../../../domain/model/spec.ts';
import {
  constraintAdvice,
  verifierConstraints,
  verifiersOf,
} from '../../../../../domain/volumes/recovery/verifiers.ts';
import { RecoveryWorld, volume } from './world.ts';

const trusted = 'node.labels.trusted==true';
const label = 'natswarm.backup.verify.constraint';

/** The volumes' home is n1. Only n1 and n2 are trusted, and n3 has the most free space. */
class Swarm extends RecoveryWorld {
  constructor() {
    super();
    this.addNode(1, 'manager', { trusted: 'true' });
    this.addNode(2, 'worker', { trusted: 'true' });
  }

  add(name: string, Constraints: readonly string[], Mounts: readonly Mount[], more = {}): this {
    const TaskTemplate = { ContainerSpec: { Image: 'app:1', Mounts }, Placement: { Constraints } };
    this.serve(name, Mounts, 'n1', { TaskTemplate, ...more });
    return this;
  }

  verifiers(): readonly string[] {
    const spaces = new Map([1, 2, 3].map((n) => [`n${n}`, { free: n, size: 9 }]));
    return verifiersOf(this.store, this.home('data'), this.labels(), spaces);
  }
}

test.each<[string[], Labels, string[]]>([
  [[], {}, ['n3', 'n2', 'n1']],
  [[trusted], {}, ['n2', 'n1']],
  [[trusted], { 'natswarm.backup.check': 'query' }, ['n2', 'n1']],
  [['node.id==n1'], {}, ['n1']],
  [['node.id != n3'], {}, ['n2', 'n1']],
  [['node.role==manager'], {}, ['n1']],
  [['engine.labels.disk==d2'], {}, ['n2']],
  [['node.labels.absent==1'], {}, []],
  [['Node.Hostname == h1'], {}, ['n3', 'n2', 'n1']],
  [['node.hostname!=h3'], {}, ['n2', 'n1']],
  [['node.hostname==h1', trusted], {}, ['n2', 'n1']],
  [[], { [label]: 'node.role==manager' }, ['n1']],
  [[trusted], { [label]: 'node.hostname==h3' }, ['n3']],
  [[trusted], { [label]: 'invalid' }, ['n2', 'n1']],
])('with the constraints %j and the labels %j, a test tries %j', (constraints, labels, order) => {
  expect(new Swarm().add('db', constraints, [volume('data', labels)]).verifiers()).toEqual(order);
});

test('a node in the command overrides the constraints and the label', () => {
  const swarm = new Swarm().add('db', [trusted], [volume('data', { [label]: trusted })]);
  swarm.enable();
  swarm.run('home.verify', { id: 'data', node: 'n3' });
  expect(swarm.verifiers()).toEqual(['n3']);
});

test('the constraints of every service that mounts the volume apply', () => {
  const swarm = new Swarm().add('admin', [], [volume('data')]);
  expect(swarm.add('db', [trusted], [volume('data')]).verifiers()).toEqual(['n2', 'n1']);
});

test('the constraints of the other volumes that a check copies apply', () => {
  const swarm = new Swarm()
    .add('app', [], [volume('data', { 'natswarm.backup.check': 'query' }), volume('keys')])
    .add('signer', [trusted], [volume('keys')]);
  swarm.enable();
  expect(swarm.verifiers()).toEqual(['n2', 'n1']);
});

test('the constraints of a global service apply', () => {
  const swarm = new Swarm().add('db', [trusted], [volume('data')], { Mode: { Global: {} } });
  expect(swarm.verifiers()).toEqual(['n2', 'n1']);
});

test('the error of a test without a node names the constraints, and both overrides', () => {
  const swarm = new Swarm().add('db', ['node.hostname==h1', trusted], [volume('data')]);
  const constraints = verifierConstraints(swarm.store, swarm.home('data'), swarm.labels());
  expect(constraintAdvice(constraints)).toMatch(RegExp(`with ${trusted} may .*--node.*${label}`));
});
