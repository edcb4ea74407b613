import { PassThrough, Readable } from 'node:stream';
import { expect, test } from '@jest/globals';
import { commandFirst, dockerHint } from '../../../cmd/docker-compat.ts';
import { demultiplex } from '../../../cmd/run/streams.ts';
import { frame } from '../../../domain/monitoring/logs/frames.ts';

test.each([
  ['run web ls -l --help', 'run web -- ls -l --help'],
  ['-H x run -it web psql -H', 'run -it web -H x -- psql -H'],
  ['run --entrypoint sh -H x web -c true', 'run --entrypoint sh -H x web -- -c true'],
  ['run web -- git log -- file', 'run web -- git log -- file'],
  ['run web git log -- file', 'run web -- git log -- file'],
  ['run -- web ls', 'run -- web ls'],
  ['run --help', 'run --help'],
])('the options after the service belong to the command: %s', (given, parsed) => {
  const args = commandFirst(given.split(' '));
  expect([args.join(' '), dockerHint(args)]).toEqual([parsed, undefined]);
});

test('frames that arrive in pieces reach their streams, and a cut frame is an error', async () => {
  const bytes = Buffer.concat([frame(1, Buffer.from('out')), frame(2, Buffer.from('err'))]);
  const [stdout, stderr] = [new PassThrough(), new PassThrough()];
  await demultiplex(Readable.from([...bytes].map((byte) => Buffer.of(byte))), stdout, stderr);
  expect([String(stdout.read()), String(stderr.read())]).toEqual(['out', 'err']);
  const cut = Readable.from([bytes.subarray(0, -1)]);
  await expect(demultiplex(cut, stdout, stderr)).rejects.toThrow('inside a frame');
});
