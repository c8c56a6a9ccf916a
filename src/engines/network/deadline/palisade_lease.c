/* Drops every frame of a port, in both directions, from the end of its server's lease on.
 * Everything is declared here, so that clang is all that the build needs.
 */

typedef unsigned int u32;
typedef unsigned long long u64;

#define SECTION(name) __attribute__((section(name), used))

/* Of linux/bpf.h and linux/pkt_cls.h. `port` is the member `ifindex` of `struct __sk_buff`. */
struct frame { u32 unused[10], port; };
struct map { u32 type, key_size, value_size, max_entries, flags; };
enum { NEXT_FILTER = -1, DROP = 2 };
enum { HASH = 1, NO_PREALLOC = 1 };
static void *(*const look_up)(void *map, const void *key) = (void *)1;
/* CLOCK_BOOTTIME in nanoseconds; since Linux 5.8. */
static u64 (*const since_boot)(void) = (void *)125;

/* The deadline of each port, by its interface index. The loader sets the number of entries. */
struct map SECTION("maps") deadlines = { HASH, sizeof(u32), sizeof(u64), 1, NO_PREALLOC };

SECTION("classifier") int palisade_lease(struct frame *frame)
{
	u32 port = frame->port;
	const u64 *deadline = look_up(&deadlines, &port);

	return deadline && since_boot() < *deadline ? NEXT_FILTER : DROP;
}

char SECTION("license") terms[] = "MIT";
