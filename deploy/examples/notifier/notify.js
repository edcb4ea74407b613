// Tells a web hook of each task that fails, at least once: node notify.js DIR URL
import process from 'node:process';
import { Swarm } from 'natswarm/sdk';

const [dir, url] = process.argv.slice(2);
const swarm = await Swarm.connect(dir);

// after a gap the failures in between are unknown: people should look
const types = ['natswarm.task.failed', 'natswarm.task.rejected', 'natswarm.gap'];
const onRole = (role) => process.stdout.write(`${role}\n`);
await swarm.consume('notifier', { types, onRole }, async (event, { signal }) => {
  const headers = { 'content-type': 'application/json', 'idempotency-key': event.id };
  const answer = await fetch(url, { method: 'POST', headers, body: JSON.stringify(event), signal });
  if (!answer.ok) throw new Error(`${url} responded with ${answer.status}`);
});
