// The copy's vdso(7) has the home's bytes, since unwinders and dlsym(3) read them. Its clock_gettime jumps to clock.S,
// and the other functions that depend on the node fault at once.
#include "vdso.h"
#include "../memory.h"
#include "clock.h"
#include "state.h"

#include <elf.h>

#define CLOCK_CODE (GADGET_PAGE + CLOCK_CODE_START)
#define FUNCTION_ALIGNMENT 16

extern const uint8_t clock_code[], clock_arguments_saved[], clock_called[], clock_code_end[];

static const struct __attribute__((packed)) {
  uint8_t move_to_rax[2];
  uint64_t address;
  uint8_t jump_to_rax[2];
} jump = {{0x48, 0xb8}, CLOCK_CODE, {0xff, 0xe0}};
static const uint8_t halt = 0xf4;

static Range vdso; // empty while every access to it faults

static uint64_t address_in_copy(const uint8_t *label) { return CLOCK_CODE + (uintptr_t)label - (uintptr_t)clock_code; }

// Returns the address after the only system call of clock.S.
uint64_t clock_call_address(void) { return address_in_copy(clock_called); }

// If the functions are not aligned, the jump might not fit, and the tracer answers each call.
void install_vdso(void) {
  const Region *region = region_at(guest.setup.vdso[VDSO_CLOCK_GETTIME]);
  char magic[SELFMAG] = {0};
  if (region != NULL) read_memory(region->start, magic, sizeof magic);
  if (memcmp(magic, ELFMAG, SELFMAG) != 0) return;
  for (int entry = 0; entry < VDSO_COUNT; entry++)
    if (guest.setup.vdso[entry] % FUNCTION_ALIGNMENT != 0) return;
  vdso = (Range){region->start, region->end};
  for (int entry = 0; entry < VDSO_COUNT; entry++)
    if (guest.setup.vdso[entry] != 0) write_memory(guest.setup.vdso[entry], &halt, sizeof halt);
  write_memory(CLOCK_CODE, clock_code, address_in_copy(clock_code_end) - CLOCK_CODE);
  write_memory(guest.setup.vdso[VDSO_CLOCK_GETTIME], &jump, sizeof jump);
  MUST_INJECT(threads, mprotect, vdso.start, vdso.end - vdso.start, PROT_READ | PROT_EXEC);
}

// Returns true within a function of the vDSO, which only the original can finish.
bool is_inside_vdso(uint64_t address) {
  for (int entry = 0; entry < VDSO_COUNT; entry++)
    if (address == guest.setup.vdso[entry]) return false;
  return address >= vdso.start && address < vdso.end;
}

// The original lacks clock.S, so a thread that has stopped there goes back to the start of its call. Returns true if
// it had.
bool rewind_clock_code(Registers *registers) {
  uint64_t at = registers->rip, entry = guest.setup.vdso[VDSO_CLOCK_GETTIME];
  bool is_in_jump = at > entry && at < entry + sizeof jump;
  bool is_in_code = at >= CLOCK_CODE && at < address_in_copy(clock_code_end);
  if (vdso.end == 0 || !(is_in_jump || is_in_code)) return false;
  if (is_in_code && at >= address_in_copy(clock_arguments_saved)) {
    set_call_argument(registers, 0, (clockid_t)registers->r8);
    set_call_argument(registers, 1, registers->r9);
  }
  registers->rip = entry;
  registers->orig_rax = -1;
  return true;
}
