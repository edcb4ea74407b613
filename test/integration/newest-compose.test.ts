import '../support/newest-clients.ts';
import './compose-up.test.ts';
import { expect, test } from '@jest/globals';
import { findCompose } from '../../compose/read/compose.ts';
import { runProcess } from '../../lib/process.ts';

// an installed plugin of the docker CLI would take precedence
test('natswarm deploy uses Compose 5', async () => {
  const program = await findCompose();
  const { stdout } = await runProcess([...program, 'version', '--short'], { env: process.env });
  // conda-forge's package of version 5, which comes first on the PATH, prints no number
  expect(`${program.join(' ')} ${stdout}`).toMatch(/ v?5\.|^docker-compose dev/);
});
