import type { Client } from '../model/client.ts';
import type { View } from '../store/view.ts';

/** The client that the name in a certificate stands for; undefined if it has no access. Its `id` owns its consumers and actors. */
export const clientOf = (view: View, certified: string): Client | undefined =>
  view.get('client', certified);

/** The client with this `id`, as its consumers and actors refer to it. */
export const ownerOf = (view: View, id: string): Client | undefined => view.get('client', id);

export const allClients = (view: View): readonly Client[] => [...view.list('client')];

export const hasClients = (view: View): boolean => view.count('client') > 0;
