// The school's part of `farm serve`: its folders, the quotas of copied files, and the teachers' part of the web UI.
import type { FeatureServer } from '../../server/feature-server.ts';
import { FolderWatch } from './folder-watch.ts';
import { chargePath, parseCharges } from './handouts/quota-charges.ts';
import { classOperations } from './page/operations.ts';
import { roomPowerOperation } from './page/room-power.ts';
import { teacherRole } from './page/teacher-role.ts';
import { classOf } from './teaching.ts';

export const server: FeatureServer = {
  open({ live, nodeServices, log }) {
    const folders = new FolderWatch(live, log);
    return {
      afterHomes: (signal) => folders.check(signal),
      async route({ client, path, body }, next) {
        if (client !== undefined || path !== chargePath) return next();
        await nodeServices.charge(parseCharges(body));
        return { kind: 'text', text: 'charged\n' };
      },
    };
  },
  page: {
    operations: [...classOperations, roomPowerOperation],
    role: teacherRole,
    describeAccount: (user) => ({ class: classOf(user) }),
  },
};
