import { Client } from '../client/client.ts';
import { userMessage } from '../client/user-message.ts';
import { counted } from '../domain/common/words.ts';
import { HttpError } from '../lib/http-error.ts';
import { followPush, type NodePush as Push } from '../sdk/image-push.ts';

/** Runs `natswarm image push`: has the swarm copy an image to its nodes, or to those in `to`, and prints each node's progress. */
export async function pushToNodes(
  Image: string,
  { host, to }: { readonly host?: string; readonly to?: readonly string[] },
): Promise<string> {
  const lastLines = new Map<string, string>();
  const report = (key: string, line: string): void => {
    if (lastLines.get(key) !== line) process.stderr.write(`${line}\n`);
    lastLines.set(key, line);
  };
  // A connection or server error is retried. Its message belongs to no node, so it has the key ''.
  const isOutage = (error: unknown): boolean => {
    if (error instanceof HttpError && error.status < 500) return false;
    report('', `waiting: ${userMessage(error)}`);
    return true;
  };
  const options = { nodes: to, onProgress: (push: Push) => report(push.NodeID, pushLine(push)) };
  const ended = await followPush((await Client.at(host)).call, Image, options, isOutage);
  const failed = ended.filter(({ State }) => State === 'failed');
  if (failed.length > 0)
    throw new Error(`${failed.length} of ${ended.length} nodes did not receive ${Image}`);
  return `${Image} is on ${counted(ended.length, 'node')}.`;
}

export const pushLine = ({ NodeID, Hostname, State, Percent, From, Error }: Push): string => {
  const node = Hostname === '' ? NodeID : Hostname;
  if (State === 'here') return `${node}: has it`;
  if (State === 'failed') return `${node}: ${Error ?? 'failed'}`;
  return `${node}: ${Percent} %${From.length === 0 ? '' : ` from ${From.join(', ')}`}`;
};
