/* Counts the RTP streams of a server's port, and keeps the head of each RTCP report. It drops nothing,
 * and reads no audio. `calls::counter` does the same for capture files, and `audio.rs` reads the maps.
 * Everything is declared here, so that clang is all that the build needs.
 */

typedef unsigned char u8;
typedef unsigned short u16;
typedef unsigned int u32;
typedef unsigned long long u64;
typedef long long i64;

#define SECTION(name) __attribute__((section(name), used))
#define INLINE static inline __attribute__((always_inline))

/* Of linux/bpf.h and linux/pkt_cls.h: the members of `struct __sk_buff` that are read. */
struct frame { u32 length, unused1[3], protocol, unused2[5], port, unused3[33], segment_size; };
struct map { u32 type, key_size, value_size, max_entries, flags; };
enum { NEXT_FILTER = -1 };
enum { HASH = 1, LRU_HASH = 9, NO_PREALLOC = 1, NO_EXIST = 1 };
static void *(*const look_up)(void *map, const void *key) = (void *)1;
static long (*const update)(void *map, const void *key, const void *value, u64 flags) = (void *)2;
static long (*const delete)(void *map, const void *key) = (void *)3;
static u64 (*const nanoseconds)(void) = (void *)5;
static long (*const load)(const void *frame, u32 offset, void *to, u32 length) = (void *)26;

enum { ETHERNET = 14, UDP = 17, FIRST_PORT = 1024, COMFORT_NOISE = 13, G729 = 18, FIRST_DYNAMIC = 96 };
enum { SENDER_REPORT = 200, RECEIVER_REPORT = 201 };
/* Steps of the sequence that mean a restart (RFC 3550, A.1), and the shortest time of a packet. */
enum { MAX_DROPOUT = 3000, MAX_MISORDER = 64, SHORTEST_US = 2000 };
/* A jitter buffer, a change of transit time that is none, and the most that one packet adds. */
enum { BUFFER_US = 60000, STEADY_US = 5000, MAX_VARIATION_US = 200000, MAX_CHANGE_US = 100000000 };
enum { RATES = 4 };

struct key { u32 port, source[4], destination[4], ssrc; u16 source_port, destination_port, is_sent, is_report; };
struct timing { u64 variation; u32 most_jitter, late, jitter, delay; };
struct stream {
	u64 first_us, last_us;
	union {
		struct {
			struct timing timings[RATES];
			u32 packets, expected, duplicates, bursts, type, stamp, sequence, was_noise;
			/* The arrival of `stamp`, and a bit for each of the last sequence numbers. */
			u64 stamp_us, seen;
		};
		u32 report[13];
	};
};
/* The streams that a port may still add, and whether one found no room. */
struct budget { int room; u32 has_overflowed; };
struct udp_rtp { u16 source_port, destination_port, length, check; u8 flags, type; u16 sequence; u32 stamp, ssrc; };

struct map SECTION("maps") budgets = { HASH, sizeof(u32), sizeof(struct budget), 4096, NO_PREALLOC };
/* What servers send, and what comes back the same way. The loader sets the number of entries. */
struct map SECTION("maps") streams = { HASH, sizeof(struct key), sizeof(struct stream), 1, NO_PREALLOC };
/* What arrives unanswered. Strangers can only displace each other, and one-way audio. */
struct map SECTION("maps") strays = { LRU_HASH, sizeof(struct key), sizeof(struct stream), 4096, 0 };
/* The ways back of what servers have lately begun to send, without an SSRC. */
struct map SECTION("maps") ways = { LRU_HASH, sizeof(struct key), sizeof(u32), 8192, 0 };

/* Returns the offset of the RTP header, or 0. */
INLINE u32 read_headers(struct frame *frame, struct key *key, struct udp_rtp *head)
{
	if (frame->protocol == __builtin_bswap16(0x0800)) {
		struct { u8 version, unused[5]; u16 fragment; u8 ttl, protocol; u16 check; u32 source, destination; struct udp_rtp head; } ip;

		if (load(frame, ETHERNET, &ip, sizeof ip) || ip.version != 0x45 || ip.protocol != UDP || __builtin_bswap16(ip.fragment) & 0x1fff)
			return 0;
		key->source[2] = key->destination[2] = __builtin_bswap32(0xffff);
		key->source[3] = ip.source, key->destination[3] = ip.destination, *head = ip.head;
		return ETHERNET + 20 + 8;
	}
	struct { u8 unused[6], protocol, hops; u32 source[4], destination[4]; struct udp_rtp head; } ip;

	if (frame->protocol != __builtin_bswap16(0x86dd) || load(frame, ETHERNET, &ip, sizeof ip) || ip.protocol != UDP)
		return 0;
	__builtin_memcpy(key->source, ip.source, 16);
	__builtin_memcpy(key->destination, ip.destination, 16);
	*head = ip.head;
	return ETHERNET + 40 + 8;
}

/* The entry of a stream that is not in `streams`. */
INLINE struct stream *admit(const struct key *key)
{
	struct stream empty = { 0 }, *stray = key->is_sent ? 0 : look_up(&strays, key);
	struct key way = *key;
	struct budget *budget = look_up(&budgets, &key->port);

	way.ssrc = way.is_sent = 0;
	if (!budget)
		return 0;
	if (!key->is_sent && !look_up(&ways, &way))
		return stray || update(&strays, key, &empty, NO_EXIST) ? stray : look_up(&strays, key);
	if (stray)
		empty = *stray;
	if (budget->room <= 0 || update(&streams, key, &empty, NO_EXIST)) {
		budget->has_overflowed = 1;
		return stray;
	}
	budget->room--;
	if (key->is_sent) {
		__builtin_memcpy(way.source, key->destination, 16);
		__builtin_memcpy(way.destination, key->source, 16);
		way.source_port = key->destination_port, way.destination_port = key->source_port;
		update(&ways, &way, &key->port, 0);
	} else {
		delete(&strays, key);
	}
	return look_up(&streams, key);
}

INLINE void count_sequence(struct stream *s, u16 sequence, u64 pause_us)
{
	u32 ahead = (u16)(sequence - s->sequence), behind = (u16)-ahead;

	if (s->packets++ && behind < MAX_MISORDER) {
		s->duplicates += s->seen >> behind & 1;
		s->seen |= 1ULL << behind;
		return;
	}
	/* Nobody can have sent so many packets in that time. */
	if (s->packets == 1 || ahead >= MAX_DROPOUT || (ahead > MAX_MISORDER && pause_us < ahead * SHORTEST_US))
		ahead = 1, s->seen = 0;
	s->expected += ahead, s->bursts += ahead > 1, s->sequence = sequence;
	s->seen = (ahead < 64 ? s->seen << ahead : 0) | 1;
}

/* `change` is that of the transit time, D of RFC 3550. After a pause a receiver begins again. */
INLINE void count_timing(struct timing *t, i64 change, int is_regular)
{
	u64 size = change < 0 ? -change : change;

	if (size > MAX_CHANGE_US)
		size = MAX_CHANGE_US;
	t->jitter += size - (t->jitter + 8) / 16;
	if (!is_regular) {
		t->delay = 0;
		return;
	}
	if (t->jitter > t->most_jitter)
		t->most_jitter = t->jitter;
	t->variation += size < MAX_VARIATION_US ? size : MAX_VARIATION_US;
	/* A packet was late if the next one catches up. A delay that stays is a new normal. */
	if (size < STEADY_US)
		t->delay /= 2;
	else if (change > 0)
		t->delay += size;
	else
		t->late += t->delay > BUFFER_US, t->delay = t->delay > size ? t->delay - size : 0;
}

INLINE void count(struct stream *s, const struct udp_rtp *head, u32 payload, u64 now)
{
	u32 type = head->type & 0x7f, stamp = __builtin_bswap32(head->stamp);
	/* A frame of G.729 has ten bytes, and one of its own comfort noise has two. */
	u32 is_noise = type == COMFORT_NOISE || (type == G729 && payload % 10 == 2);

	count_sequence(s, __builtin_bswap16(head->sequence), now - s->last_us);
	/* DTMF repeats its timestamp. An event has four bytes, and SRTP adds a tag of 4, 10 or 16. */
	if (s->stamp_us && type >= FIRST_DYNAMIC && type != s->type && (payload == 4 || payload == 8 || payload == 14 || payload == 20))
		return;
	if (!is_noise && type != s->type && (type >= FIRST_DYNAMIC || s->type >= FIRST_DYNAMIC)) {
		/* The new codec may have another clock, whose jitter was wrong so far. */
#pragma unroll
		for (int rate = 0; rate < RATES; rate++)
			s->timings[rate].most_jitter = s->timings[rate].jitter = s->timings[rate].delay = 0;
	} else if (s->stamp_us) {
		i64 elapsed = now - s->stamp_us, at_8k = (int)(stamp - s->stamp) * 125LL;
		int is_regular = !(head->type >> 7 | is_noise | s->was_noise);

		count_timing(&s->timings[0], elapsed - at_8k, is_regular);
		if (type >= FIRST_DYNAMIC) {
			count_timing(&s->timings[1], elapsed - (at_8k >> 1), is_regular);
			count_timing(&s->timings[2], elapsed - (at_8k >> 2), is_regular);
			/* A sixth, since old kernels divide no signed numbers. */
			count_timing(&s->timings[3], elapsed - (at_8k * 2796203 >> 24), is_regular);
		}
	}
	s->stamp = stamp, s->stamp_us = now, s->was_noise = is_noise;
	if (!is_noise)
		s->type = type;
}

/* Packets that the kernel has merged have one time of arrival, so the rest is only counted. */
INLINE void count_merged(struct frame *frame, struct stream *s, u32 offset, u32 size)
{
	u32 further = (frame->length - offset - 1) / size;
	struct { u16 unused, sequence; u32 stamp; } last;

	if (load(frame, offset + further * size, &last, sizeof last))
		return;
	u32 ahead = (u16)(__builtin_bswap16(last.sequence) - s->sequence);

	s->packets += further, s->expected += ahead < MAX_DROPOUT ? ahead : further, s->bursts += ahead > further;
	s->sequence = __builtin_bswap16(last.sequence), s->stamp = __builtin_bswap32(last.stamp), s->seen = 1;
}

INLINE void follow(struct frame *frame, int is_sent)
{
	struct key key = { .port = frame->port, .is_sent = is_sent };
	struct udp_rtp head = { 0 };
	u32 offset = read_headers(frame, &key, &head), merged = frame->segment_size;

	if (!offset || head.flags >> 6 != 2)
		return;
	key.source_port = __builtin_bswap16(head.source_port), key.destination_port = __builtin_bswap16(head.destination_port);
	key.is_report = head.type == SENDER_REPORT || head.type == RECEIVER_REPORT;
	/* The types 64 to 95 are left to RTCP (RFC 5761, 4), whose SSRC comes one word earlier. */
	if (key.source_port < FIRST_PORT || key.destination_port < FIRST_PORT || ((head.type & 0x60) == 0x40 && !key.is_report))
		return;
	key.ssrc = __builtin_bswap32(key.is_report ? head.stamp : head.ssrc);
	u64 now = nanoseconds() / 1000;
	struct stream *s = look_up(&streams, &key);

	if (!s && !(s = admit(&key)))
		return;
	if (!s->first_us)
		s->first_us = now;
	if (!key.is_report) {
		count(s, &head, (merged ? merged : __builtin_bswap16(head.length) - 8u) - 12, now);
		if (merged)
			count_merged(frame, s, offset, merged);
	} else if (load(frame, offset, s->report, 52) && load(frame, offset, s->report, 32)) {
		/* A load that fails leaves zeros. */
		load(frame, offset, s->report, 28);
	}
	s->last_us = now;
}

SECTION("classifier") int palisade_sent(struct frame *frame)
{
	follow(frame, 1);
	return NEXT_FILTER;
}

SECTION("classifier") int palisade_received(struct frame *frame)
{
	follow(frame, 0);
	return NEXT_FILTER;
}

char SECTION("license") terms[] = "MIT";
