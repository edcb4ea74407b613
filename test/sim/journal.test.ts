import { journalContract } from '../contract/journal.ts';
import { VirtualClock } from '../../simulation/virtual-clock.ts';
import { settleOn } from '../support/virtual-time.ts';
import { JournalDisk } from '../../simulation/journal.ts';
import { SimProcess } from '../../simulation/process.ts';
import { Random } from '../../simulation/random.ts';

journalContract('simulated disk', async () => {
  const clock = new VirtualClock();
  const disk = new JournalDisk(new Random(1));
  let process = new SimProcess(clock);
  return {
    open: async () => {
      process = new SimProcess(clock);
      return disk.open(process);
    },
    crash: async () => process.kill(),
    settle: (promise) => settleOn(clock, promise),
    close: async () => {},
  };
});
