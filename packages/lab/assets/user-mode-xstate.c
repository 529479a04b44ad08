/*
 * Preloaded into User-Mode Linux (src/user-mode/user-mode-host.ts), so that it boots on CPUs with AMX.
 *
 * Debian 12's build restores the registers of its processes from a buffer that ends before AMX's. The computer's kernel
 * refuses a buffer that is too short, and ignores the rest of one that is too long. Padding it with zeros loses nothing,
 * because a process cannot use AMX without a permission that User-Mode Linux never requests.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <string.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <linux/ptrace.h>

static long (*libc_ptrace)(int request, ...);

__attribute__((constructor)) static void find_libc_ptrace(void) {
  libc_ptrace = dlsym(RTLD_NEXT, "ptrace");
}

long ptrace(int request, pid_t pid, void *address, void *data) {
  if (request != PTRACE_SETREGSET || (long)address != NT_X86_XSTATE) return libc_ptrace(request, pid, address, data);

  /* Too large for a kernel stack. Only one thread restores registers. */
  static char padded[64 * 1024];
  const struct iovec *given = data;
  memcpy(padded, given->iov_base, given->iov_len);
  return libc_ptrace(request, pid, address, &(struct iovec){padded, sizeof padded});
}
