// Serves trips: the original's thread executes a system call or an instruction, and receives its pending signals.
// No step waits for the thread, because page faults and other threads must be served meanwhile.
#include "home.h"

static void resume(Thread *thread, HomeState state, int signal) {
  thread->state = state;
  trace(thread, state == STEPPING ? PTRACE_SINGLESTEP : PTRACE_SYSCALL, 0, signal);
}

// A thread in a ptrace stop does not notice signals.
void park(Thread *thread) {
  enter_call(thread, SYS_pause, (uint64_t[6]){0});
  resume(thread, PARKED, 0);
}

void unpark(Thread *thread) {
  if (thread->state != PARKED) return;
  trace(thread, PTRACE_INTERRUPT, 0, 0);
  wait_for_stop(thread);
  thread->state = IDLE;
}

static bool has_pending_signal(const Thread *thread) {
  siginfo_t pending[32];
  uint64_t all = 0, blocked;
  for (uint32_t flags = 0; flags <= PTRACE_PEEKSIGINFO_SHARED; flags++) {
    struct __ptrace_peeksiginfo_args request = {0, flags, COUNT(pending)};
    long count = trace(thread, PTRACE_PEEKSIGINFO, (uint64_t)&request, (uint64_t)pending);
    if (count == COUNT(pending)) all = ~0UL;
    while (count-- > 0) all |= SIGNAL_BIT(pending[count].si_signo);
  }
  if (all == 0) return false;
  trace(thread, PTRACE_GETSIGMASK, sizeof blocked, (uint64_t)&blocked);
  return (all & ~blocked) != 0;
}

static void send_resume(Thread *thread) {
  thread->state = IDLE;
  thread->since = clock_ns(CLOCK_MONOTONIC);
  notice_neighbours();
  send_clocks();
  send_context(MSG_RESUME, thread, 0);
}

static void end_trip(Thread *thread) {
  if (saw_group_stop) recall("it was stopped");
  if (!save_vectors(thread)) recall("it used registers that the other CPU lacks");
  thread->state = IDLE;
  return_changes(thread, &thread->context.registers);
  send_resume(thread);
}

static void probe(Thread *thread) {
  aim_at_call(thread, SYS_getpid, (uint64_t[6]){0});
  resume(thread, PROBING, 0);
}

static void end_unless_signalled(Thread *thread) {
  if (has_pending_signal(thread)) probe(thread);
  else end_trip(thread);
}

// The kernel builds the handler's frame, and stops before the handler's first instruction.
static void deliver(Thread *thread, int signal) {
  if (may_be_short_transfer(thread->context.registers) && !has_handler(signal))
    recall("a signal interrupted a large read or write");
  set_registers(thread, thread->context.registers);
  trace(thread, PTRACE_INTERRUPT, 0, 0);
  resume(thread, DELIVERING, signal);
}

// The thread's context is that of the copy.
void begin_trip(Thread *thread, TripKind kind) {
  Context *context = &thread->context;
  unpark(thread);
  thread->is_signalled = false;
  context->blocked_ns = 0;
  if (kind == TRIP_EXIT) {
    if (!exit_thread(thread)) send_resume(thread);
    return;
  }
  const char *reason = kind == TRIP_CALL ? why_call_needs_home(&context->registers) : NULL;
  if (reason != NULL) recall(reason);
  bool is_delegated = !is_recalling && kind == TRIP_CALL && delegate_for(&context->registers);
  if (is_delegated || (is_recalling && kind != TRIP_VDSO)) {
    return_changes(thread, &(Registers){.orig_rax = -1});
    return send_resume(thread);
  }
  if (kind == TRIP_CALL && is_memory_call(&context->registers)) {
    make_memory_call(thread);
    if (!has_pending_signal(thread)) return send_resume(thread);
    kind = TRIP_SIGNAL;
  }
  restore_vectors(thread);
  if (kind == TRIP_SIGNAL) return probe(thread);
  if (kind == TRIP_VDSO) {
    const Registers *call = &context->registers;
    enter_call(thread, call->orig_rax, (uint64_t[6]){call->rdi, call->rsi, call->rdx});
    return resume(thread, REPLACING, 0);
  }
  set_registers(thread, rewound(context->registers));
  if (kind == TRIP_CALL) return resume(thread, ENTERING, 0);
  // A step resets the handler of a blocked SIGTRAP.
  trace(thread, PTRACE_GETSIGMASK, sizeof(uint64_t), (uint64_t)&thread->signal_mask);
  trace(thread, PTRACE_SETSIGMASK, sizeof(uint64_t),
        (uint64_t) & (uint64_t){thread->signal_mask & ~SIGNAL_BIT(SIGTRAP)});
  resume(thread, STEPPING, 0);
}

static bool has_opened_for_writing(const Registers *call) {
  bool is_open = call->orig_rax == SYS_open;
  return (is_open || call->orig_rax == SYS_openat) && (long)call->rax >= 0 &&
         ((is_open ? call->rsi : call->rdx) & O_ACCMODE) != O_RDONLY;
}

static void end_call(Thread *thread) {
  Context *context = &thread->context;
  context->registers = repeatable(get_registers(thread));
  context->blocked_ns = clock_ns(CLOCK_MONOTONIC) - thread->since;
  add_away_time(thread, &context->registers, context->thread_cpu_ns, context->process_cpu_ns);
  update_delegations(&context->registers);
  if (has_opened_for_writing(&context->registers) && can_change_mapped_file(context->registers.rax))
    recall("it opened a file for writing that it has mapped privately");
  // Runtimes signal their own threads to collect garbage, and wait for them.
  Thread *target = context->registers.orig_rax == SYS_tgkill ? find_thread(context->registers.rsi) : NULL;
  if (target != NULL && target->state == IDLE && !target->is_signalled) park(target);
  // An interrupted call may have a signal mask of its own, as ppoll has.
  if (is_in_call(&context->registers)) probe(thread);
  else end_unless_signalled(thread);
}

static void end_replacement(Thread *thread) {
  Context *context = &thread->context;
  context->registers.rax = get_registers(thread).rax;
  add_away_time(thread, &context->registers, context->thread_cpu_ns, context->process_cpu_ns);
  context->registers.orig_rax = -1;
  end_unless_signalled(thread);
}

static void end_step(Thread *thread, int signal) {
  siginfo_t info;
  trace(thread, PTRACE_SETSIGMASK, sizeof(uint64_t), (uint64_t)&thread->signal_mask);
  trace(thread, PTRACE_GETSIGINFO, 0, (uint64_t)&info);
  thread->context.registers = get_registers(thread);
  if (signal == SIGTRAP && (info.si_code == TRAP_TRACE || info.si_code == TRAP_BRKPT))
    return end_unless_signalled(thread);
  // The signal stays pending, and would prevent every step.
  if (thread->signal_mask & SIGNAL_BIT(signal)) recall("a blocked SIGTRAP is pending");
  deliver(thread, signal);
}

void continue_trip(Thread *thread, Stop stop) {
  if (thread->state == PARKED) {
    thread->state = IDLE;
    thread->is_signalled = true;
    link_send((Header){.type = MSG_SIGNAL, .thread = thread - threads}, NULL);
  } else if (stop.kind == STOP_SIGNAL) {
    if (thread->state == STEPPING) end_step(thread, stop.signal);
    else deliver(thread, stop.signal);
  } else if (thread->state == DELIVERING) {
    thread->context.registers = get_registers(thread);
    end_unless_signalled(thread);
  } else if (thread->state == ENTERING && stop.kind == STOP_ENTRY) {
    thread->since = clock_ns(CLOCK_MONOTONIC);
    resume(thread, CALLING, 0);
  } else if (thread->state == CALLING && stop.kind == STOP_EXIT) {
    end_call(thread);
  } else if (thread->state == REPLACING && stop.kind == STOP_EXIT) {
    end_replacement(thread);
  } else if (thread->state == PROBING && stop.kind == STOP_EXIT) {
    end_trip(thread);
  } else {
    resume(thread, thread->state, 0);
  }
}
