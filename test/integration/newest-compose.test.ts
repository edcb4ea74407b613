import '../support/newest-clients.ts';
import './compose-up.test.ts';
import { expect, test } from '@jest/globals';
import { findCompose } from '../../compose/compose.ts';
import { runProcess } from '../../lib/process.ts';

// an installed plugin of the docker CLI would take precedence
test('natswarm deploy uses Compose 5', async () => {
  const command = [...(await findCompose()), 'version', '--short'];
  expect((await runProcess(command, { env: process.env })).stdout).toMatch(/^v?5\./);
});
