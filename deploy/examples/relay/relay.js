// Relays the swarm's events into a JetStream stream of another NATS server: NATS_URL=… node relay.js
import { readFileSync } from 'node:fs';
import process from 'node:process';
import { jetstream } from '@nats-io/jetstream';
import { connect, credsAuthenticator } from '@nats-io/transport-node';
import { Swarm } from 'natswarm/sdk';

const { NATS_URL, NATS_CREDS } = process.env;
const company = await connect({
  servers: NATS_URL,
  maxReconnectAttempts: -1,
  ...(NATS_CREDS && { authenticator: credsAuthenticator(readFileSync(NATS_CREDS)) }),
});
const stream = jetstream(company);

const swarm = await Swarm.connect();
const stop = new AbortController();
process.once('SIGTERM', () => stop.abort());
// msgID becomes the header Nats-Msg-Id, by which the stream drops an event that is delivered again
await swarm.consume('relay', { signal: stop.signal }, (event) =>
  stream.publish(event.type, JSON.stringify(event), { msgID: event.id }),
);
await Promise.all([swarm.close(), company.close()]);
