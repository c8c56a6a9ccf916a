// Sends RTP between this network namespace and those of servers, in turns, on one processor.
//
//   streams TURNS LEGS SOCKETS PEER_ADDRESS (SERVER_NAMESPACE SERVER_ADDRESS)...
//
// A turn has one packet in each direction of each leg. Prints a line for each turn, with the
// nanoseconds of processor time that a packet took for each server. The kernel delivers a packet
// within the sender's call, so this thread does all the work.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { MAX_SERVERS = 4, MAX_SOCKETS = 4000, FIRST_PORT = 10000, SAMPLES = 160 };

struct end { int socket; struct sockaddr_in address; };
static struct end peers[MAX_SOCKETS], servers[MAX_SERVERS][MAX_SOCKETS];

static void open_ends(struct end *ends, int legs, const char *address) {
    struct timeval patience = {.tv_sec = 10};
    for (int leg = 0; leg < legs; leg++) {
        struct end *end = ends + leg;
        *end = (struct end){socket(AF_INET, SOCK_DGRAM, 0), {AF_INET, htons(FIRST_PORT + 2 * leg), {inet_addr(address)}}};
        if (end->socket < 0 || setsockopt(end->socket, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience)) err(1, "socket");
        if (bind(end->socket, &end->address, sizeof end->address)) err(1, "bind %s", address);
    }
}

static void pass(struct end *from, struct end *to, int turn, int ssrc) {
    uint32_t packet[3 + SAMPLES / 4] = {htonl(0x80000000 | turn), htonl(turn * SAMPLES), htonl(ssrc)};
    if (sendto(from->socket, packet, sizeof packet, 0, &to->address, sizeof to->address) < 0) err(1, "send");
    if (recv(to->socket, packet, sizeof packet, 0) < 0) err(1, "receive");
}

static double nanoseconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return now.tv_sec * 1e9 + now.tv_nsec;
}

int main(int count, char **words) {
    int paths = (count - 5) / 2;
    if (paths < 1 || paths > MAX_SERVERS || atoi(words[3]) > MAX_SOCKETS) errx(2, "name 1 to %d servers and up to %d sockets", MAX_SERVERS, MAX_SOCKETS);
    int turns = atoi(words[1]), legs = atoi(words[2]), sockets = atoi(words[3]);
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(sched_getcpu(), &one);
    sched_setaffinity(0, sizeof one, &one);
    open_ends(peers, sockets, words[4]);
    for (int path = 0; path < paths; path++) {
        if (setns(open(words[5 + 2 * path], O_RDONLY), CLONE_NEWNET)) err(1, "%s", words[5 + 2 * path]);
        open_ends(servers[path], sockets, words[6 + 2 * path]);
    }
    for (int turn = 0; turn < turns; turn++) {
        for (int path = 0; path < paths; path++) {
            double begun = nanoseconds();
            for (int leg = 0; leg < legs; leg++) {
                pass(&servers[path][leg % sockets], &peers[leg % sockets], turn, 2 * leg + 1);
                pass(&peers[leg % sockets], &servers[path][leg % sockets], turn, 2 * leg + 2);
            }
            printf("%.1f ", (nanoseconds() - begun) / legs / 2);
        }
        puts("");
    }
}
