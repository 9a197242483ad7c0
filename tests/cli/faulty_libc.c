/* Preloaded into a process: the wall clock is one hour behind as soon as the file BACK exists,
   and every sync of SQLite after the first SYNCS fails with EIO.
   SQLite calls fdatasync or fsync, depending on its build. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now)
{
    static int (*real)(clockid_t, struct timespec *);
    if (!real)
        real = dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, now);
    const char *back = getenv("BACK");
    if (clock == CLOCK_REALTIME && back && access(back, F_OK) == 0)
        now->tv_sec -= 3600;
    return result;
}

static int sync_or_fail(const char *name, int file, int from_sqlite)
{
    static atomic_int count;
    const char *good = getenv("SYNCS");
    if (good && from_sqlite && ++count > atoi(good)) {
        errno = EIO;
        return -1;
    }
    int (*real)(int) = dlsym(RTLD_NEXT, name);
    return real(file);
}

int fdatasync(int file)
{
    return sync_or_fail("fdatasync", file, 1);
}

int fsync(int file)
{
    Dl_info caller; /* the console itself calls fsync too, but never fdatasync */
    int from_sqlite = dladdr(__builtin_return_address(0), &caller) && strstr(caller.dli_fname, "sqlite");
    return sync_or_fail("fsync", file, from_sqlite);
}
