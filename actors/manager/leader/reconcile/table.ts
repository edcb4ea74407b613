import { nodes } from './nodes.ts';
import type { ObjectReconciler } from './reconciler.ts';
import { schedules } from './schedules.ts';
import { services } from './services.ts';
import { stacks } from './stacks.ts';

/** The leader's controllers of objects. Those that exist once are made in `leader.ts`, because they need ports. */
export const objectReconcilers: readonly ObjectReconciler[] = [services, schedules, nodes, stacks];
