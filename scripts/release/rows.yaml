# What each row of `npm run test:release` costs. The run takes its order and its shards from this file.
#
# load       light   mostly waits for timers
#            single  keeps one core busy: a build, or one emulated PC at a time
#            multi   keeps several emulated PCs busy at once, or as many processes
#            alone   judges times or loads, or uses all cores anyway
# measured   the minutes of one run on two cores without KVM, mostly beside other rows; `--save-times` writes them
# estimated  the minutes of a row that has not been timed, judged from its builds, boots and waits
# shares     rows with the same name here use one image, root or saved lab, and stay in one shard
#
# A fuzzer or a deep unit test without a line counts as single and 0.1 minutes, and any other row as alone and 10.

scripts/test-deb.mjs: { load: single, measured: 5.3 }
test/interop/deputy/differential.test.ts:deep: { load: multi, measured: 5.3 }
test/interop/cli/npm-installs.test.ts: { load: single, measured: 3.1 }
test/interop/deputy/deputy-budgets.test.ts: { load: alone, measured: 0.6 }
test/interop/features/optional.test.ts: { load: single, measured: 2.3 }
test/interop/features/school/school-model.test.ts: { load: single, measured: 9.3 }
test/interop/protocols/tftp/server.test.ts:deep: { load: single, estimated: 0.3 }
test/long/account-ids.test.ts: { load: single, measured: 5.8 }
test/long/adoption.test.ts: { load: light, measured: 5.6 }
test/long/batch-boots.test.ts: { load: multi, measured: 7.1, shares: batch-images }
test/long/batch-reboot.test.ts: { load: light, measured: 3.4, shares: batch-roots }
test/long/batch-recipes.test.ts: { load: single, measured: 3.5 }
test/long/batch-server.test.ts: { load: single, measured: 4.1, shares: batch-images }
test/long/batch.test.ts: { load: light, measured: 9.5, shares: batch-roots }
test/long/bench-smokes.test.ts: { load: multi, measured: 9.4 }
test/long/builds.test.ts: { load: single, measured: 10.8 }
test/long/classroom.test.ts: { load: multi, measured: 49.6, shares: classroom }
test/long/clock-outage.test.ts: { load: light, measured: 5.7 }
test/long/cluster.test.ts: { load: alone, measured: 5.7, shares: saved-nodes }
test/long/container.test.ts: { load: alone, measured: 17.2 }
test/long/desktop.test.ts: { load: single, estimated: 12, shares: classroom }
test/long/differential.test.ts: { load: single, measured: 22.1 }
test/long/ending-jobs.test.ts: { load: multi, measured: 2.7 }
test/long/engine.test.ts: { load: multi, measured: 6, shares: saved-nodes }
test/long/failing-disk.test.ts: { load: light, measured: 22.9 }
test/long/failover-by-hand.test.ts: { load: single, measured: 6.1 }
test/long/failover-rules.test.ts: { load: single, measured: 0.5, shares: cluster-debian }
test/long/failover.test.ts: { load: alone, measured: 89.8, shares: cluster-debian }
test/long/fallback.test.ts: { load: single, measured: 10.8 }
test/long/firewalls.test.ts: { load: light, measured: 0.8, shares: sealed-debian }
test/long/graphics.test.ts: { load: single, measured: 8.4 }
test/long/exam.test.ts: { load: multi, estimated: 30, shares: classroom }
test/long/guests.test.ts: { load: multi, measured: 30.6, shares: classroom }
test/long/image-software.test.ts: { load: single, measured: 10.3 }
test/long/import-table.test.ts: { load: single, measured: 2.2 }
test/long/killed-server.test.ts: { load: multi, measured: 23.7 }
test/long/lacp.test.ts: { load: single, measured: 4.4 }
test/long/ldap.test.ts: { load: single, measured: 9 }
test/long/memory.test.ts: { load: multi, measured: 31 }
test/long/mfs.test.ts: { load: multi, measured: 3.1, shares: saved-nodes }
test/long/minimal.test.ts: { load: single, measured: 1.2 }
test/long/mirror-cable.test.ts: { load: single, measured: 4, shares: cluster-debian }
test/long/mixed-cpus.test.ts: { load: multi, measured: 7.5 }
test/long/move-faults.test.ts: { load: multi, measured: 18, shares: small-saved-nodes }
test/long/netboot-nfsd.test.ts: { load: multi, measured: 6.8, shares: nfsd-debian }
test/long/newer-kernel.test.ts: { load: multi, measured: 10.3 }
test/long/next-debian.test.ts: { load: multi, measured: 5.5 }
test/long/nfsd.test.ts: { load: single, measured: 11.1, shares: nfsd-debian }
test/long/nic-firmware.test.ts: { load: multi, measured: 1.3 }
test/long/node-logs.test.ts: { load: light, measured: 1.9 }
test/long/oci.test.ts: { load: single, measured: 2.2 }
test/long/one-boot-file.test.ts: { load: single, measured: 3 }
test/long/one-nic.test.ts: { load: multi, measured: 20 }
test/long/openrc.test.ts: { load: single, measured: 2.5 }
test/long/other-roots.test.ts: { load: multi, estimated: 20 }
test/long/own-system.test.ts: { load: light, measured: 10.7 }
test/long/page.test.ts: { load: multi, measured: 2.7, shares: saved-nodes }
test/long/power-cuts.test.ts: { load: alone, measured: 8 }
test/long/quick-start.test.ts: { load: single, estimated: 46 }
test/long/rack.test.ts: { load: multi, measured: 18 }
test/long/real-pcs.test.ts: { load: single, measured: 20.9 }
test/long/router-loaders.test.ts: { load: single, measured: 1.5 }
test/long/sealed-server.test.ts: { load: multi, measured: 3.6, shares: sealed-debian }
test/long/service.test.ts: { load: single, measured: 1.4 }
test/long/shared.test.ts: { load: single, measured: 4.8 }
test/long/start.test.ts: { load: multi, measured: 3.1 }
test/long/stream.test.ts: { load: multi, estimated: 12 }
test/long/together.test.ts: { load: alone, measured: 8 }
test/long/torture.test.ts: { load: multi, measured: 24.8, shares: small-saved-nodes }
test/long/unattended.test.ts: { load: multi, measured: 19.5 }
test/long/unplugged-pc.test.ts: { load: light, measured: 2.9 }
test/long/upgrade-package.test.ts: { load: single, estimated: 3, shares: last-release }
test/long/upgrade.test.ts: { load: multi, estimated: 14, shares: last-release }
test/long/weekly-rebuild.test.ts: { load: single, measured: 1.2 }
test/long/which-way.test.ts: { load: alone, measured: 7.2 }
test/long/whole-medium.test.ts: { load: multi, measured: 1.2 }
test/long/year.test.ts: { load: multi, measured: 15.2, shares: batch-images }
test/machines/devices.test.ts: { load: single, measured: 2.1 }
test/machines/farm.test.ts: { load: multi, measured: 1.5, shares: saved-nodes }
test/machines/image.test.ts: { load: single, measured: 4.6 }
test/machines/installs.test.ts: { load: single, measured: 6.3 }
test/machines/nfs.test.ts: { load: single, measured: 1.7 }
test/machines/nodes.test.ts: { load: multi, measured: 17, shares: saved-nodes }
test/machines/sealed.test.ts: { load: single, measured: 10.6 }
test/machines/spreading.test.ts: { load: alone, measured: 13 }
test/machines/trusted-nodes.test.ts: { load: alone, estimated: 3 }
test/machines/ways.test.ts: { load: multi, measured: 5.1 }
test/protocols/nfs/concurrent.test.ts:deep: { load: single, measured: 7.5 }
test/vfs/faults.test.ts:deep: { load: single, measured: 2.5 }
test/vfs/updates/model.test.ts:deep: { load: single, measured: 3.8 }
