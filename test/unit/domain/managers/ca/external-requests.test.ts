import { expect, test } from '@jest/globals';
import { ExternalCaCalls } from '../../../../../domain/managers/ca/external-requests.ts';
import { faultOf } from '../../spec/helpers.ts';
import { clusterWith, decide, firstRoot, local, wall } from './helpers.ts';

const external = clusterWith({
  rootCa: { certPem: firstRoot.certPem, keyPem: '', tokens: { worker: 'W', manager: 'M' } },
});
const externalCas = [
  { Protocol: 'cfssl', URL: 'https://a' },
  { Protocol: 'cfssl', URL: 'https://b' },
];
const request = { forceRotate: 1, externalCas };

test('nothing outside is asked while the cluster has its key', () => {
  const inquiry = new ExternalCaCalls(local);
  decide(clusterWith(), { forceRotate: 1 }, { ca: inquiry.recordingTools() });
  expect(inquiry.requests).toEqual([]);
});

test('first the questions, then the decision on the answers, about one and the same new root', () => {
  const inquiry = new ExternalCaCalls(local);
  decide(external, request, { ca: inquiry.recordingTools() });
  const [answers, crossSign, ...more] = inquiry.requests;
  expect(more).toEqual([]);
  const where = { rootPem: firstRoot.certPem, urls: ['https://a', 'https://b'] };
  expect(answers).toEqual({ kind: 'reachable', ...where });
  expect(crossSign).toMatchObject({ kind: 'cross-sign', ...where });
  if (answers === undefined || crossSign?.kind !== 'cross-sign') throw new Error('not asked');
  inquiry.setResponse(answers, 'reachable');
  inquiry.setResponse(crossSign, { certPem: 'CROSSED' });
  for (const now of [wall, wall + 1])
    expect(decide(external, request, { ca: inquiry.replayingTools(), now }).rootRotation).toEqual({
      ...crossSign.newRoot,
      crossSignedPem: 'CROSSED',
      startedAt: now,
    });
});

test('what has no answer is a no', () => {
  const inquiry = new ExternalCaCalls(local);
  decide(external, request, { ca: inquiry.recordingTools() });
  expect(faultOf(() => decide(external, request, { ca: inquiry.replayingTools() }))).toContain(
    'corresponding to the current CA certificate',
  );
  const [answers] = inquiry.requests;
  if (answers !== undefined) inquiry.setResponse(answers, 'reachable');
  expect(faultOf(() => decide(external, request, { ca: inquiry.replayingTools() }))).toBe(
    'Internal: unable to generate a cross-signed certificate for root rotation',
  );
});
