/* Drops what held addresses send before the kernel makes a packet of it, and before the sensors' taps see it.
 *
 *   1. drop  addresses that are held, or what they send to closed ports
 *   2. pass  allowed_nets (asked only if denied_nets say no)
 *   3. drop  denied_nets
 *
 * What cannot be read passes: nftables and the kernel look at it again. ../xdp.rs alone writes the maps, and never holds an address of
 * allowed_nets: a look-up there would cost as much as all the rest of a drop.
 * Everything is declared here, so that clang is all that the build needs.
 */

typedef unsigned char u8;
typedef unsigned short u16;
typedef unsigned int u32;
typedef unsigned long long u64;

#define SECTION(name) __attribute__((section(name), used))
#define INLINE static inline __attribute__((always_inline))

#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
#define NET16(x) __builtin_bswap16(x)
#else
#define NET16(x) (x)
#endif

/* Of linux/bpf.h. */
struct frame { u32 data, data_end, data_meta, device, queue, egress; };
struct map { u32 type, key_size, value_size, max_entries, flags; };
enum { DROP = 1, PASS = 2 };
enum { HASH = 1, ARRAY = 2, PERCPU_ARRAY = 6, LPM_TRIE = 11, NO_PREALLOC = 1 };
typedef u64 clock(void);
static void *(*const look_up)(void *map, const void *key) = (void *)1;
static clock *const exact = (void *)5, *const coarse = (void *)160;

/* Types of frames and headers. */
enum { IPV4 = 0x0800, IPV6 = 0x86dd, VLAN = 0x8100, PROVIDER_VLAN = 0x88a8 };
enum { HOP_BY_HOP = 0, TCP = 6, UDP = 17, ROUTING = 43, FRAGMENT = 44, AUTHENTICATION = 51, DESTINATION = 60 };
/* VLAN tags, and IPv6 extension headers, that are passed over at most. */
enum { TAGS = 2, EXTENSIONS = 6 };

enum family { V4, V6, FAMILIES };
/* Reasons for which an address is held, several at a time: the first one in force counts its packets. */
enum { DENIED, BLOCKED, PROVISIONAL, SOFT, REASONS };
/* There is a counter for each of them and one for denied_nets. */
enum { DENIED_NETS = REASONS, COUNTS, NONE = COUNTS };
struct count { u64 packets, bytes; };
/* Until when, in nanoseconds of CLOCK_MONOTONIC (0: not); for which of the reasons only what goes to closed ports is dropped (a
 * bit for each); and when a packet was shown to the sensors last. */
struct hold { u64 until[REASONS], ports_only, shown_at; };
/* So often a packet of a held source goes on to the sensors, and to nftables, which drops it. A block slides while its source goes
 * on, and the shortest one is half over after 30 s; a soft block needs no proof, and the sensors go on looking for some. */
#define SHOW_EVERY 20000000000ull
#define SHOW_SOFT_EVERY 10000000ull
struct net4 { u32 prefix; u8 address[4]; };
struct net6 { u32 prefix; u8 address[16]; };

/* As many addresses as the two large sets of nftables together, and as many networks: nftables holds what finds no room. */
enum { ADDRESSES = 524288, NETS = 65536, PORTS = 65536 };
struct map SECTION("maps") held4 = { HASH, 4, sizeof(struct hold), ADDRESSES, NO_PREALLOC };
struct map SECTION("maps") held6 = { HASH, 16, sizeof(struct hold), ADDRESSES, NO_PREALLOC };
struct map SECTION("maps") allowed_nets4 = { LPM_TRIE, sizeof(struct net4), sizeof(u32), NETS, NO_PREALLOC };
struct map SECTION("maps") allowed_nets6 = { LPM_TRIE, sizeof(struct net6), sizeof(u32), NETS, NO_PREALLOC };
struct map SECTION("maps") denied_nets4 = { LPM_TRIE, sizeof(struct net4), sizeof(u32), NETS, NO_PREALLOC };
struct map SECTION("maps") denied_nets6 = { LPM_TRIE, sizeof(struct net6), sizeof(u32), NETS, NO_PREALLOC };
struct map SECTION("maps") closed_ports = { ARRAY, sizeof(u32), PORTS, 1, 0 };
struct map SECTION("maps") counts = { PERCPU_ARRAY, sizeof(u32), sizeof(struct count), FAMILIES * COUNTS, 0 };

/* The reasons for which the port of a packet is closed, a bit for each. Later fragments carry no ports, and so pass. */
INLINE u32 closed_for(enum family family, const u8 *header, const u8 *end)
{
	const u8 *at = header + (family == V4 ? (header[0] & 15) * 4 : 40);
	u8 protocol = family == V4 ? header[9] : header[6];
	u32 only = 0;

	if (family == V4 && NET16(*(u16 *)(header + 6)) & 0x1fff)
		return 0;
	for (int passed = 0; family == V6 && passed < EXTENSIONS; passed++) {
		if (protocol == TCP || protocol == UDP || at + 8 > end)
			break;
		u8 next = at[0];
		if (protocol == HOP_BY_HOP || protocol == ROUTING || protocol == DESTINATION)
			at += (at[1] + 1) * 8;
		else if (protocol == AUTHENTICATION)
			at += (at[1] + 2) * 4;
		else if (protocol == FRAGMENT && !(NET16(*(u16 *)(at + 2)) & 0xfff8))
			at += 8;
		else
			return 0;
		protocol = next;
	}
	if ((protocol != TCP && protocol != UDP) || at + 4 > end)
		return 0;
	u64 port = NET16(*(u16 *)(at + 2));
	u8 *closed = look_up(&closed_ports, &only);
	/* The verifier of Linux 6.12 and older forgets the range of a swapped number. This keeps clang from dropping the mask. */
	__asm__ volatile("" : "+r"(port));
	return closed ? closed[port & (PORTS - 1)] : 0;
}

/* The reason for which a packet of a held address is dropped. */
INLINE u32 reason_of(const struct hold *hold, u64 now, enum family family, const u8 *header, const u8 *end)
{
	u32 in_force = 0, reason = 0;

	for (u32 each = 0; each < REASONS; each++)
		in_force |= (now < hold->until[each]) << each;
	if (in_force & ~hold->ports_only)
		in_force &= ~hold->ports_only;
	else if (in_force)
		in_force &= closed_for(family, header, end);
	if (!in_force)
		return NONE;
	while (reason < REASONS - 1 && !(in_force >> reason & 1))
		reason++;
	return reason;
}

/* `net` is the source as a whole prefix. What nobody drops costs two look-ups. */
INLINE int judge(enum family family, void *held, void *denied, void *allowed, const void *net, clock *clock,
		 const u8 *header, const u8 *end)
{
	struct hold *hold = look_up(held, net + sizeof(u32));
	u64 now = hold ? clock() : 0;
	u32 reason = hold ? reason_of(hold, now, family, header, end) : NONE;

	if ((reason == NONE || reason == SOFT) && look_up(denied, net))
		reason = DENIED_NETS;
	if (reason == NONE || (reason == DENIED_NETS && look_up(allowed, net)))
		return PASS;
	if (hold && reason != DENIED_NETS && hold->shown_at + (reason == SOFT ? SHOW_SOFT_EVERY : SHOW_EVERY) <= now) {
		hold->shown_at = now;
		return PASS;
	}
	u32 index = family * COUNTS + reason;
	struct count *count = look_up(&counts, &index);
	if (count) {
		count->packets++;
		count->bytes += end - header;
	}
	return DROP;
}

INLINE int look_at(struct frame *frame, clock *clock)
{
	const u8 *at = (void *)(long)frame->data, *end = (void *)(long)frame->data_end;

	if (at + 14 > end)
		return PASS;
	u16 type = NET16(*(u16 *)(at + 12));
	at += 14;
	for (int tag = 0; tag < TAGS && (type == VLAN || type == PROVIDER_VLAN); tag++) {
		if (at + 4 > end)
			return PASS;
		type = NET16(*(u16 *)(at + 2));
		at += 4;
	}
	if (type == IPV4 && at + 20 <= end && at[0] >> 4 == 4) {
		struct net4 net = { .prefix = 32 };
		__builtin_memcpy(net.address, at + 12, sizeof(net.address));
		return judge(V4, &held4, &denied_nets4, &allowed_nets4, &net, clock, at, end);
	}
	if (type == IPV6 && at + 40 <= end && at[0] >> 4 == 6) {
		struct net6 net = { .prefix = 128 };
		__builtin_memcpy(net.address, at + 8, sizeof(net.address));
		return judge(V6, &held6, &denied_nets6, &allowed_nets6, &net, clock, at, end);
	}
	return PASS;
}

/* Since Linux 5.18: takes frames of several buffers (their headers are in the first), and a clock that costs nothing. */
SECTION("xdp.frags") int palisade(struct frame *frame)
{
	return look_at(frame, coarse);
}

/* For older kernels. */
SECTION("xdp") int palisade_old(struct frame *frame)
{
	return look_at(frame, exact);
}

/* No helper that is called here is for GPL programs alone. */
char SECTION("license") terms[] = "MIT";
