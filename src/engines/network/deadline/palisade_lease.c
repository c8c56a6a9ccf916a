/* Drops every frame of a port, in both directions, from the end of its server's lease on.
 * Frames from the gateway renew the lease of a fenced server, and a signed claim ends it.
 * A server that serves nobody does not get a standby's marked question, which its kernel would answer.
 * Everything is declared here, so that clang is all that the build needs.
 */

typedef unsigned char u8;
typedef unsigned short u16;
typedef unsigned int u32;
typedef unsigned long long u64;

#define SECTION(name) __attribute__((section(name), used))
#define INLINE static inline __attribute__((always_inline))

/* Of linux/bpf.h and linux/pkt_cls.h. `frame` has `mark`, `ingress_ifindex` and `ifindex` of
 * `struct __sk_buff`. */
struct frame { u32 length, kind, mark, unused[6], came_from, port; };
struct map { u32 type, key_size, value_size, max_entries, flags; };
enum { NEXT_FILTER = -1, DROP = 2 };
enum { HASH = 1, NO_PREALLOC = 1 };
static void *(*const look_up)(void *map, const void *key) = (void *)1;
static long (*const load_bytes)(struct frame *frame, u32 offset, void *to, u32 length) = (void *)26;
/* CLOCK_BOOTTIME in nanoseconds; since Linux 5.8. */
static u64 (*const since_boot)(void) = (void *)125;

/* As the constants of these names in engine-protocol, and as fence_agent/frames.rs. */
#define SECOND 1000000000ULL
#define GATEWAY_LEASE (4 * SECOND)
#define MUTE_AFTER (20 * SECOND)
#define REQUESTS_PAUSE (6 * SECOND)
enum { FORGED_MARK = 0x00100000 };
enum { NOTICE_TYPE = 0xb588, NOTICE_AT = 14, CLAIM = 3, REPLACED = 4, MAX_ENTRIES = 24 };
/* Types and the mark are in the order of the wire. Places count from the start of the frame. */
enum { IPV4_TYPE = 0x0008, IPV6_TYPE = 0xdd86, ARP_TYPE = 0x0608, TYPE_AT = 12, IP_AT = 14 };
enum { TCP = 6, UDP = 17, IPV6_BYTES = 40, TCP_FLAGS_AT = 13, TCP_PUSH = 8 };
enum { QUESTION_MARK = 0x44534c50, ARP_MARK_AT = 32, SOLICITATION_MARK_AT = 58 };
/* Another processor may be renewing the lease while a claim arrives. */
#define CLAIM_OUTLASTS 1000000ULL

struct server { u64 words[2]; };
struct notice { u32 magic; u8 kind, entries; u16 unused; u64 host; };
struct entry { struct server server; u64 epoch, signature; };

/* Each map has one writer. The loader sets the numbers of entries. */
/* The engine service, by a port's interface index. */
struct fence { struct server server; u64 epoch, confirmed_at, network, address[2]; };
struct map SECTION("maps") deadlines = { HASH, sizeof(u32), sizeof(u64), 1, NO_PREALLOC };
struct map SECTION("maps") fences = { HASH, sizeof(u32), sizeof(struct fence), 1, NO_PREALLOC };
/* The fence agent. A gateway comes with the key, so none renews a lease that no claim can end. */
struct gateway { u64 key[2], mac; };
struct kept { u64 renewed_at, epoch; };
struct map SECTION("maps") gateways = { HASH, sizeof(u64), sizeof(struct gateway), 1, NO_PREALLOC };
struct map SECTION("maps") kept = { HASH, sizeof(struct server), sizeof(struct kept), 1, NO_PREALLOC };
/* This program. */
struct seen { u64 renewed_at, claimed_at, asked_since, asked_at; };
struct map SECTION("maps") seen = { HASH, sizeof(struct server), sizeof(struct seen), 1, NO_PREALLOC };

INLINE u64 later(u64 one, u64 other) { return one < other ? other : one; }
INLINE u64 rotated(u64 word, int bits) { return word << bits | word >> (64 - bits); }

INLINE void mix(u64 v[4])
{
	v[0] += v[1], v[1] = rotated(v[1], 13) ^ v[0], v[0] = rotated(v[0], 32);
	v[2] += v[3], v[3] = rotated(v[3], 16) ^ v[2];
	v[0] += v[3], v[3] = rotated(v[3], 21) ^ v[0];
	v[2] += v[1], v[1] = rotated(v[1], 17) ^ v[2], v[2] = rotated(v[2], 32);
}

INLINE void absorb(u64 v[4], u64 word)
{
	v[3] ^= word, mix(v), mix(v), v[0] ^= word;
}

/* SipHash-2-4 of five words. */
INLINE u64 signature(const u64 key[2], const struct notice *notice, const struct entry *entry)
{
	u64 v[4] = {
		key[0] ^ 0x736f6d6570736575, key[1] ^ 0x646f72616e646f6d,
		key[0] ^ 0x6c7967656e657261, key[1] ^ 0x7465646279746573,
	};

	absorb(v, notice->kind), absorb(v, notice->host);
	absorb(v, entry->server.words[0]), absorb(v, entry->server.words[1]), absorb(v, entry->epoch);
	absorb(v, 40ULL << 56);
	v[2] ^= 0xff, mix(v), mix(v), mix(v), mix(v);
	return v[0] ^ v[1] ^ v[2] ^ v[3];
}

INLINE int is_claimed(struct frame *frame, const struct fence *fence, u64 epoch, const u64 key[2])
{
	struct notice notice;
	struct entry entry;

	if (load_bytes(frame, NOTICE_AT, &notice, sizeof(notice)))
		return 0;
	if (notice.kind != CLAIM && notice.kind != REPLACED)
		return 0;
	for (u32 place = 0; place < MAX_ENTRIES && place < notice.entries; place++) {
		if (load_bytes(frame, NOTICE_AT + sizeof(notice) + place * sizeof(entry), &entry, sizeof(entry)))
			return 0;
		if (entry.server.words[0] == fence->server.words[0] && entry.server.words[1] == fence->server.words[1])
			return epoch < entry.epoch && entry.signature == signature(key, &notice, &entry);
	}
	return 0;
}

/* Whether a program has sent this frame to one machine. A kernel sends ARP, ICMP and bare ACKs by itself. */
INLINE int carries_data(struct frame *frame)
{
	struct { u8 to[6], from[6]; u16 type; u8 ip[10]; } start;
	u32 payload_at;
	u8 protocol, flags;

	if (load_bytes(frame, 0, &start, sizeof(start)) || start.to[0] & 1)
		return 0;
	if (start.type == IPV4_TYPE) {
		protocol = start.ip[9];
		payload_at = IP_AT + (start.ip[0] & 0xf) * 4;
	} else if (start.type == IPV6_TYPE) {
		protocol = start.ip[6];
		payload_at = IP_AT + IPV6_BYTES;
	} else {
		return 0;
	}
	if (protocol == TCP)
		return !load_bytes(frame, payload_at + TCP_FLAGS_AT, &flags, 1) && flags & TCP_PUSH;
	return protocol == UDP;
}

/* It reads about one packet a second, however many calls there are. */
INLINE void note_request(struct frame *frame, struct seen *own, u64 now)
{
	if (now < own->asked_at + SECOND || !carries_data(frame))
		return;
	if (!own->asked_since || own->asked_at + REQUESTS_PAUSE <= now)
		own->asked_since = now;
	own->asked_at = now;
}

INLINE int is_mute(const struct seen *own, u64 now)
{
	u64 since = own->asked_since;

	return since && since + MUTE_AFTER <= own->asked_at && now < own->asked_at + REQUESTS_PAUSE;
}

INLINE int is_marked_question(struct frame *frame)
{
	u32 mark;
	u16 type;

	if (load_bytes(frame, TYPE_AT, &type, sizeof(type)) || (type != ARP_TYPE && type != IPV6_TYPE))
		return 0;
	if (load_bytes(frame, type == ARP_TYPE ? ARP_MARK_AT : SOLICITATION_MARK_AT, &mark, sizeof(mark)))
		return 0;
	return mark == QUESTION_MARK;
}

INLINE int through_fence(struct frame *frame, const struct fence *fence)
{
	struct seen *own = look_up(&seen, &fence->server);
	const struct kept *agent = look_up(&kept, &fence->server);
	u64 now = since_boot(), renewed_at = fence->confirmed_at, epoch = fence->epoch;
	struct { u64 source; u16 type; } header = { 0, 0 };
	const struct gateway *gateway;
	int is_open;

	if (!own)
		return DROP;
	if (agent)
		renewed_at = later(renewed_at, agent->renewed_at), epoch = later(epoch, agent->epoch);
	renewed_at = later(renewed_at, own->renewed_at);
	is_open = own->claimed_at < renewed_at && now < renewed_at + GATEWAY_LEASE;
	if (frame->came_from == frame->port && own->asked_since && carries_data(frame))
		own->asked_since = 0;
	/* What a guest of this host sends neither renews a lease nor ends it. */
	if (frame->came_from == frame->port || frame->mark & FORGED_MARK)
		return is_open ? NEXT_FILTER : DROP;
	gateway = look_up(&gateways, &fence->network);
	if (gateway && !load_bytes(frame, 6, &header.source, 6) && !load_bytes(frame, 12, &header.type, 2)) {
		if (header.type == NOTICE_TYPE) {
			if (is_claimed(frame, fence, epoch, gateway->key))
				own->claimed_at = now + CLAIM_OUTLASTS;
			return DROP;
		}
		if (is_open && header.source == gateway->mac)
			own->renewed_at = now;
	}
	if (!is_open)
		return DROP;
	note_request(frame, own, now);
	return is_mute(own, now) && is_marked_question(frame) ? DROP : NEXT_FILTER;
}

SECTION("classifier") int palisade_lease(struct frame *frame)
{
	u32 port = frame->port;
	const struct fence *fence = look_up(&fences, &port);
	const u64 *deadline;

	if (fence)
		return through_fence(frame, fence);
	deadline = look_up(&deadlines, &port);
	return deadline && since_boot() < *deadline ? NEXT_FILTER : DROP;
}

/* Keeps a guest without an address filter from answering a probe in the gateway's name. */
SECTION("classifier") int palisade_probe(struct frame *frame)
{
	return frame->mark & FORGED_MARK ? DROP : NEXT_FILTER;
}

char SECTION("license") terms[] = "MIT";
