// Runs the scene that its argument names at the start, and again for each byte of input. All results must be equal.
// Without input, `instructions SCENE show` prints the result.
#define _GNU_SOURCE
#include <cpuid.h>
#include <dlfcn.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <ucontext.h>
#include <unistd.h>

static volatile int round_number;

static uint64_t cpuid(void) {
  uint32_t eax = 1, ebx, ecx, edx;
  __asm__ volatile("cpuid" : "+a"(eax), "=b"(ebx), "=c"(ecx), "=d"(edx));
  return (uint64_t)eax << 32 | ecx;
}

static uint64_t xgetbv(void) {
  uint32_t low, high;
  __asm__ volatile("xgetbv" : "=a"(low), "=d"(high) : "c"(0));
  return low;
}

// Returns how many bytes the instruction writes.
static uint64_t xsave(void) {
  static _Alignas(64) uint8_t area[16384];
  size_t size = sizeof area;
  memset(area, 0xa7, size);
  __asm__ volatile("xsave %0" : "+m"(area) : "a"(0x1f), "d"(0));
  while (area[size - 1] == 0xa7) size--;
  return (size + 63) / 64 * 64;
}

// Returns the supported bits of MXCSR.
static uint64_t fxsave(void) {
  _Alignas(16) uint32_t area[128];
  __asm__ volatile("fxsave %0" : "=m"(area));
  return area[7];
}

// The first call of a function passes through the dynamic linker, which saves the registers on the stack.
static uint64_t binding(void) { return round_number == 0 ? 2 : a64l("0"); }

static volatile uint32_t frame_bytes;

static void measure_frame(int signal, siginfo_t *info, void *context) {
  frame_bytes = ((uint32_t *)((ucontext_t *)context)->uc_mcontext.fpregs)[117]; // extended_size in asm/sigcontext.h
}

static uint64_t frame(void) {
  sigaction(SIGUSR1, &(struct sigaction){.sa_sigaction = measure_frame, .sa_flags = SA_SIGINFO}, NULL);
  raise(SIGUSR1);
  return frame_bytes;
}

static uint64_t lzcnt(void) {
  uint64_t value = 1;
  __asm__ volatile("lzcnt %0, %0" : "+r"(value));
  return value;
}

static uint64_t tzcnt(void) {
  uint64_t value = 0;
  __asm__ volatile("tzcnt %0, %0" : "+r"(value));
  return value;
}

static uint64_t reciprocal(void) {
  float value = 3;
  __asm__ volatile("rsqrtss %0, %0" : "+x"(value));
  return value * 0x1p32;
}

static uint64_t sine(void) {
  long double value = 1;
  __asm__ volatile("fsin" : "+t"(value));
  return value * 0x1p64L;
}

static uint64_t crc32(void) {
  uint64_t value = 1;
  __asm__ volatile("crc32 %1, %0" : "+r"(value) : "r"(7UL));
  return value;
}

// Leaves a value in the upper half of an AVX register.
static uint64_t registers(void) {
  __asm__ volatile("vcmptrueps %ymm15, %ymm15, %ymm15");
  return 0;
}

// The constant has the bytes of `cpuid`, `fsin` and `lzcnt`.
static uint64_t lookalike(void) {
  uint64_t value;
  __asm__ volatile("movabs $0xc0bd0ff3fed9a20f, %0" : "=r"(value));
  return value;
}

#define SIGNATURE "push %rbx; mov $1, %eax; cpuid; pop %rbx; ret\n"
uint64_t straddling(void), untabled(void), hidden(void), linkage(void);
__asm__(".pushsection .text.scenes, \"ax\"\n"
        // The two bytes of `cpuid` lie in different pages.
        ".balign 4096; .skip 4089, 0x90; straddling: .cfi_startproc\n" SIGNATURE ".cfi_endproc\n"
        // No unwind table covers this function.
        ".balign 4096; untabled:\n" SIGNATURE
        // This entry of a procedure linkage table has the bytes of `fcos`.
        ".balign 4096; jmp *0(%rip); push $1000; jmp . - 0x2610; linkage: xor %eax, %eax; ret\n"
        // Two bytes of data make the instructions look like a constant.
        ".balign 4096; hidden: .cfi_startproc; jmp 1f; .byte 0x48, 0xb8; 1:\n" SIGNATURE ".cfi_endproc\n"
        ".balign 4096; .popsection");

static uint64_t generated(void) {
  void *code = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  memcpy(code, untabled, 16);
  mprotect(code, 4096, PROT_READ | PROT_EXEC);
  typedef uint64_t Function(void);
  return ((Function *)code)();
}

// The library computes with `fyl2x`.
static uint64_t library(void) {
  void *handle = dlopen("libm.so.6", RTLD_LAZY);
  long double (*logarithm)(long double) = dlsym(handle, "logl");
  uint64_t result = logarithm(2.5L) * 0x1p64L;
  dlclose(handle);
  return result;
}

// Makes code with a trap writable, and reads it.
static uint64_t rewritten(void) {
  uint8_t *page = (uint8_t *)straddling - 4089;
  uint64_t result = straddling();
  mprotect(page, 4096, PROT_READ | PROT_WRITE);
  result += *(volatile uint8_t *)(page + 4095);
  mprotect(page, 4096, PROT_READ | PROT_EXEC);
  return result;
}

static uint64_t reading(void) {
  uint64_t result = straddling();
  return result + ((volatile uint8_t *)straddling)[6];
}

static pthread_barrier_t barrier;
static _Atomic uint64_t sum;

static void *work(void *unused) {
  for (;;) {
    pthread_barrier_wait(&barrier);
    for (int count = 0; count < 5; count++) sum += straddling();
    pthread_barrier_wait(&barrier);
  }
}

static uint64_t threads(void) {
  if (round_number == 0) {
    pthread_barrier_init(&barrier, NULL, 5);
    for (int count = 0; count < 4; count++) pthread_create(&(pthread_t){0}, NULL, work, NULL);
  }
  sum = 0;
  pthread_barrier_wait(&barrier);
  pthread_barrier_wait(&barrier);
  return sum;
}

// clang-format off
#define SCENE(name) {#name, name}
// clang-format on
static const struct {
  const char *name;
  uint64_t (*run)(void);
} scenes[] = {SCENE(cpuid),     SCENE(xgetbv),     SCENE(xsave),      SCENE(fxsave), SCENE(binding), SCENE(frame),
              SCENE(lzcnt),     SCENE(tzcnt),      SCENE(reciprocal), SCENE(sine),   SCENE(crc32),   SCENE(registers),
              SCENE(lookalike), SCENE(straddling), SCENE(untabled),   SCENE(hidden), SCENE(linkage), SCENE(generated),
              SCENE(library),   SCENE(rewritten),  SCENE(reading),    SCENE(threads)};

int main(int count, char **arguments) {
  size_t index = 0;
  while (strcmp(scenes[index].name, arguments[1]) != 0) index++;
  uint64_t first = scenes[index].run();
  if (count > 2) return printf("%lx\n", first) < 0;
  // These calls bind their functions before any move.
  if (read(0, NULL, 0) < 0 || write(1, "ready\n", 6) < 0) return 1;
  for (char byte; read(0, &byte, 1) == 1;) {
    round_number++;
    if (write(1, scenes[index].run() == first ? "right\n" : "wrong\n", 6) < 0) return 1;
  }
}
