// Examines the frozen original: whether it can leave, and what the copy must look like. See proc(5).
#include "inspect.h"
#include "../call-table.h"
#include "../registers.h"
#include "cpu-time.h"
#include "descriptors.h"
#include "memory/data-files.h"
#include "transfer.h"

#include <dirent.h>
#include <elf.h>
#include <linux/futex.h>
#include <linux/kcmp.h>
#include <linux/rseq.h>
#include <stddef.h>
#include <sys/auxv.h>

#define USER_CODE_SEGMENT 0x33
#define MAX_ENVIRONMENT_BYTES (4 * PAGE)
// Less inherited memory is not worth keeping apart.
#define MIN_INHERITED_BYTES (16 * MEGABYTE)
#define STRICT_OVERCOMMIT 2

// Returns a CPU of this node on which the thread may run.
uint32_t first_cpu(const Thread *thread) { return proc_field(thread->tid, "status", "\nCpus_allowed_list:"); }

bool is_mapped_privately(uint64_t inode) {
  for (const Region *region = regions; region < regions + region_count; region++)
    if (region->kind != REGION_HOME && !region->is_shared && inode != 0 && region->inode == inode) return true;
  return false;
}

// Judges by name, since stat(2) may block on a file server.
static const char *why_descriptor_stays(const char *link) {
  const char *const harmless[] = {"null", "zero",    "full", "random", "urandom", "tty",
                                  "pts/", "console", "hvc",  "ptmx",   "shm/",    "mqueue/"};
  if (strstr(link, "anon_inode:[io_uring]") || strstr(link, "anon_inode:[userfaultfd]") ||
      strstr(link, "anon_inode:[perf_event]"))
    return "the kernel works for it between system calls (io_uring, userfaultfd or perf events)";
  if (!starts_with(link, "/dev/")) return NULL;
  for (size_t index = 0; index < COUNT(harmless); index++)
    if (starts_with(link + strlen("/dev/"), harmless[index])) return NULL;
  return "it has a device open";
}

// The copy would not see the change. The name stands in for the device number, which fdinfo lacks.
bool can_change_mapped_file(int descriptor) {
  Descriptor file;
  if (!describe_descriptor(process_id, descriptor, &file)) return false; // another thread may have closed it
  return (file.flags & O_ACCMODE) != O_RDONLY && is_mapped_privately(file.inode) &&
         strstr(read_proc(process_id, "maps"), descriptor_name(descriptor)) != NULL;
}

// These files would show the original, which has no memory during a stay.
static bool shows_own_memory(const char *path) {
  const char *const names[] = {"stat",         "statm",     "status",  "maps", "smaps",
                               "smaps_rollup", "numa_maps", "pagemap", "mem"};
  if (!starts_with(path, "/proc/") || find_thread(atoi(path + strlen("/proc/"))) == NULL) return false;
  for (size_t index = 0; index < COUNT(names); index++)
    if (strcmp(strrchr(path, '/') + 1, names[index]) == 0) return true;
  return false;
}

// Spares most programs a look at the descriptor of each read.
static bool has_opened_own_memory;

// Returns why a process with this descriptor must run at home, or NULL.
const char *notice_descriptor(int descriptor) {
  const char *path = descriptor_name(descriptor);
  has_opened_own_memory |= shows_own_memory(path);
  return why_descriptor_stays(path);
}

bool reads_own_memory_figures(const Registers *call) {
  return has_opened_own_memory && has_trait(call, READS_FILE) &&
         shows_own_memory(descriptor_name(call_argument(call, IO_DESCRIPTOR)));
}

const char *why_descriptors_stay(void) {
  DIR *directory = fdopendir(open_proc(process_id, "fd", O_RDONLY | O_DIRECTORY));
  if (directory == NULL) check(-1, "fdopendir");
  const char *reason = NULL;
  for (struct dirent *entry; reason == NULL && (entry = readdir(directory)) != NULL;) {
    char info[300];
    if (entry->d_name[0] == '.') continue;
    reason = notice_descriptor(atoi(entry->d_name));
    if (can_change_mapped_file(atoi(entry->d_name))) reason = "it can write to a file that it has mapped privately";
    snprintf(info, sizeof info, "fdinfo/%s", entry->d_name);
    // A device would write into pages that the trip of another thread has dropped.
    if (thread_count > 1 && proc_field(process_id, info, "flags:") & O_DIRECT) reason = "its threads use O_DIRECT";
  }
  closedir(directory);
  return reason;
}

// Returns why no system call can be injected into a frozen thread, or NULL.
const char *why_thread_takes_no_calls(const Thread *thread) {
  if (thread->context.registers.cs != USER_CODE_SEGMENT) return "it is a 32-bit program";
  return proc_field(thread->tid, "status", "\nSeccomp:") != 0 ? "it has a seccomp filter" : NULL;
}

static void check_thread(const Thread *thread) {
  const Registers *registers = &thread->context.registers;
  uint64_t critical_section = 0;
  const char *reason = why_thread_takes_no_calls(thread);
  if (reason != NULL) fail("%s", reason);
  if (is_short_transfer(*registers)) fail("it is in the middle of a large read or write");
  if (thread->rseq.rseq_abi_pointer != 0)
    read_memory(thread->rseq.rseq_abi_pointer + offsetof(struct rseq, rseq_cs), &critical_section, 8);
  // The rest of the function is executed step by step, which would miss a correction of the CPU clock.
  if (is_correcting_usage && region_at(registers->rip) == region_at(gadget)) fail("it is just reading a clock");
  if (critical_section != 0) fail("it uses restartable sequences");
  // The kernel does not tell which call it is resuming. A private futex would wait at home for a wake-up on the copy.
  uint64_t operation = call_argument(registers, FUTEX_OPERATION) & ~FUTEX_CLOCK_REALTIME;
  if (registers->orig_rax == SYS_restart_syscall && is_in_call(registers) &&
      (operation == FUTEX_WAIT_PRIVATE || operation == FUTEX_WAIT_BITSET_PRIVATE))
    fail("one of its threads is resuming a wait");
}

// Fails with the reason if the process cannot leave now.
void check_movable(void) {
  if (saw_group_stop) fail("it is stopped");
  EACH_THREAD(thread) check_thread(thread);
  if (proc_field(process_id, "status", "\nVmPin:") != 0) fail("a device uses its memory");
  if (soft_limit("Max cpu time") != RLIM_INFINITY) fail("it has a limit on CPU time");
  if (strstr(read_proc(process_id, "timers"), "ClockID: -") != NULL) fail("it has a timer of CPU time");
  if (syscall(SYS_kcmp, process_id, stat_field(4), KCMP_VM, 0, 0) == 0) fail("it shares its memory with its parent");
  const char *reason = why_descriptors_stay();
  if (reason != NULL) fail("%s", reason);
}

static long read_setting(const char *path) {
  long value = -1;
  FILE *file = fopen(path, "re");
  if (file != NULL && fscanf(file, "%ld", &value) != 1) value = -1;
  if (file != NULL) fclose(file);
  return value;
}

bool has_memory_limit(void) {
  return soft_limit("Max data size") != RLIM_INFINITY || soft_limit("Max address space") != RLIM_INFINITY ||
         read_setting("/proc/sys/vm/overcommit_memory") == STRICT_OVERCOMMIT;
}

// Returns how many more mappings the process may have, or 0 if their size is limited too.
long spare_mappings(void) {
  if (has_memory_limit()) return 0;
  long spare = read_setting("/proc/sys/vm/max_map_count");
  for (const char *at = read_proc(process_id, "maps"); *at != '\0'; at++) spare -= *at == '\n';
  return spare;
}

// Returns true for the kernel's own pages, device memory, huge pages and droppable memory.
static bool is_special(const char *name, const char *flags) {
  return starts_with(name, "[v") || strstr(flags, " io") || strstr(flags, " pf") || strstr(flags, " ht") ||
         strstr(flags, " dp");
}

// The stack grows without a call, which the shelf could not follow.
static bool is_inherited(const Region *region, const char *name, uint64_t shared_bytes) {
  return region->kind == REGION_ANONYMOUS && (*name == '\0' || region->is_heap) && !region->is_locked &&
         !region->is_stack && shared_bytes >= MAX(MIN_INHERITED_BYTES, size_of(region) / 4 * 3) && !has_memory_limit();
}

static RegionKind kind_of(const char *permissions, uint64_t inode, const char *name, const char *flags) {
  if (strstr(name, "[aio]") || strstr(name, "[io_uring]")) fail("it uses asynchronous I/O");
  if (strstr(flags, " ss")) fail("it has a shadow stack");
  if (permissions[3] == 's' || is_special(name, flags)) return REGION_HOME;
  if (inode == 0 && name[0] != '/') return REGION_ANONYMOUS;
  return permissions[1] == 'w' ? REGION_DATA : REGION_FILE;
}

static void add_region(const char *heading, const char *flags, uint64_t shared_bytes) {
  Region region = {.is_locked = strstr(flags, " lo") != NULL, .is_stack = strstr(flags, " gd") != NULL};
  char permissions[5];
  int name;
  if (sscanf(heading, "%lx-%lx %4s %*x %*s %lu %n", &region.start, &region.end, permissions, &region.inode, &name) != 4)
    fail("its memory map cannot be parsed");
  if (region.start >= USER_TOP) return; // vsyscall
  if (region.start < GADGET_END && GADGET_PAGE < region.end) fail("it has mapped address %#lx", GADGET_PAGE);
  region.kind = kind_of(permissions, region.inode, heading + name, flags);
  region.is_shared = permissions[3] == 's';
  region.is_special = is_special(heading + name, flags);
  region.is_heap = strcmp(heading + name, "[heap]") == 0;
  region.is_huge = strstr(flags, " hg") != NULL;
  region.is_never_huge = strstr(flags, " nh") != NULL;
  region.is_data_file = region.inode != 0 && !is_installed(heading + name);
  region.is_inherited = is_inherited(&region, heading + name, shared_bytes);
  if (region.is_inherited) region.kind = REGION_DATA;
  if (is_owned(&region) && strstr(flags, " sl")) fail("it has sealed memory");
  region.protection = protection_of(permissions);
  if (strcmp(heading + name, "[vdso]") == 0) gadget = region.start;
  regions = resize(regions, (region_count + 1) * sizeof region);
  regions[region_count++] = region;
}

static const uint8_t *own_vdso(void) { return (const uint8_t *)getauxval(AT_SYSINFO_EHDR); }
static uint64_t vdso_start;

// Reads the memory map, and finds a `syscall` instruction in the vDSO.
void read_regions(void) {
  const char *heading = NULL;
  uint64_t shared_bytes = 0;
  region_count = gadget = 0;
  for (char *rest, *line = strtok_r(read_proc(process_id, "smaps"), "\n", &rest); line != NULL;
       line = strtok_r(NULL, "\n", &rest)) {
    if (heading == NULL) heading = line;
    if (starts_with(line, "ProtectionKey:") && atoi(strchr(line, ':') + 1) != 0) fail("it uses protection keys");
    if (starts_with(line, "Shared_")) shared_bytes += 1024 * atol(strchr(line, ':') + 1);
    if (!starts_with(line, "VmFlags:")) continue;
    add_region(heading, line, shared_bytes);
    shared_bytes = 0;
    heading = NULL;
  }
  EACH_REGION(region) {
    if (region->is_data_file) judge_data_file(region);
  }
  if (gadget == 0) fail("it has no vDSO");
  vdso_start = gadget;
  const uint8_t *instruction = memmem(own_vdso(), region_at(gadget)->end - gadget, "\x0f\x05", 2);
  if (instruction == NULL) fail("the vDSO has no syscall instruction");
  gadget += instruction - own_vdso();
}

// Returns the address of a function in the original's vDSO, which equals ours, or 0. See vdso(7).
static uint64_t vdso_entry(const char *name) {
  const Elf64_Ehdr *header = (const void *)own_vdso();
  const Elf64_Shdr *sections = (const void *)(own_vdso() + header->e_shoff);
  for (const Elf64_Shdr *section = sections; section < sections + header->e_shnum; section++) {
    if (section->sh_type != SHT_DYNSYM) continue;
    const Elf64_Sym *symbols = (const void *)(own_vdso() + section->sh_offset);
    const char *names = (const char *)own_vdso() + sections[section->sh_link].sh_offset;
    for (size_t index = 0; index < section->sh_size / sizeof *symbols; index++)
      if (strcmp(names + symbols[index].st_name, name) == 0) return vdso_start + symbols[index].st_value;
  }
  return 0;
}

Setup describe_process(void) {
  const char *const names[VDSO_COUNT] = {"__vdso_clock_gettime", "__vdso_gettimeofday", "__vdso_time", "__vdso_getcpu",
                                         "__vdso_getrandom"};
  Setup setup = {.components = components, .cpu_model = cpu_model(), .pid = process_id};
  setup.traits = own_traits();
  setup.stack_limit = soft_limit("Max stack size");
  // Every trip compares these pages, so a large environment is left out.
  uint64_t start = PAGE_DOWN(stat_field(48)), end = PAGE_UP(stat_field(49)), environment_end = PAGE_UP(stat_field(51));
  setup.command_line = (Range){start, environment_end - end <= MAX_ENVIRONMENT_BYTES ? environment_end : end};
  setup.has_no_huge_pages = strstr(read_proc(process_id, "status"), "\nTHP_enabled:\t0") != NULL;
  setup.nice = getpriority(PRIO_PROCESS, process_id);
  for (int entry = 0; entry < VDSO_COUNT; entry++) setup.vdso[entry] = vdso_entry(names[entry]);
  return setup;
}
