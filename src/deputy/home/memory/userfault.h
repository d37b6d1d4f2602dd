// Obtains a userfaultfd for the original's memory, without letting its user have one.
//
// A userfaultfd belongs to the process that creates it, and only /dev/userfaultfd gives an unprivileged process one
// that also reports faults inside system calls. Linux withholds that from users, since it lets them pause the kernel.
// So the frozen original holds the device for a few calls, and meanwhile:
//
// - It shares its memory and its descriptors with no other process.
// - It is not dumpable, so that pidfd_getfd(2) fails.
// - Nothing in its memory is believed, which an open /proc/PID/mem can still change. That includes the gadget.
// - It is killed if anything fails, since it would keep the device.
#pragma once
#include "../../tracee.h"

extern bool holds_userfault_device;

void obtain_userfault(uint64_t scratch);
