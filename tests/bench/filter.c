// Sends datagrams of a call between pairs of network namespaces, in turns, on one processor.
//
//   filter TURNS PACKETS (SENDER_NAMESPACE RECEIVER_NAMESPACE RECEIVER_ADDRESS[=DIALLED])...
//
// Prints one line for each turn, with the nanoseconds of processor time that a packet took on each
// path. The kernel delivers a packet within the sender's call, so this thread does all the work.
// With DIALLED, the sender uses that address, and the time includes an answer to each packet.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <netdb.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

// 20 ms of G.711 behind a header of RTP.
enum { PAYLOAD_BYTES = 172, MAX_PATHS = 32, FIRST_PORT = 10000, RTP_VERSION_2 = 0x80 };

static int socket_in(const char *namespace, int family) {
    struct timeval patience = {.tv_sec = 10};
    if (setns(open(namespace, O_RDONLY), CLONE_NEWNET)) err(1, "%s", namespace);
    int made = socket(family, SOCK_DGRAM, 0);
    if (setsockopt(made, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience)) err(1, "socket");
    return made;
}

static void connect_back(int receiver, int sender) {
    struct sockaddr_storage address;
    socklen_t length = sizeof address;
    if (getsockname(sender, (struct sockaddr *)&address, &length)) err(1, "getsockname");
    if (connect(receiver, (struct sockaddr *)&address, length)) err(1, "connect");
}

static double nanoseconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return now.tv_sec * 1e9 + now.tv_nsec;
}

int main(int count, char **words) {
    int paths = count / 3 - 1, senders[MAX_PATHS], receivers[MAX_PATHS], is_answered[MAX_PATHS];
    if (paths < 1 || paths > MAX_PATHS) errx(2, "name from 1 to %d paths", MAX_PATHS);
    int turns = atoi(words[1]), packets = atoi(words[2]);
    unsigned char payload[PAYLOAD_BYTES] = {RTP_VERSION_2};
    char port[8];
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(sched_getcpu(), &one);
    sched_setaffinity(0, sizeof one, &one);
    for (int path = 0; path < paths; path++) {
        char **own = words + 3 + 3 * path;
        struct addrinfo *to, numeric = {.ai_flags = AI_NUMERICHOST};
        snprintf(port, sizeof port, "%d", FIRST_PORT + 2 * path);
        char *dialled = strchr(own[2], '=');
        is_answered[path] = dialled != NULL;
        if (dialled) *dialled++ = 0;
        if (getaddrinfo(own[2], port, &numeric, &to)) errx(2, "'%s' is no address", own[2]);
        senders[path] = socket_in(own[0], to->ai_family);
        receivers[path] = socket_in(own[1], to->ai_family);
        if (bind(receivers[path], to->ai_addr, to->ai_addrlen)) err(1, "bind %s", own[2]);
        if (dialled && getaddrinfo(dialled, port, &numeric, &to)) errx(2, "'%s' is no address", dialled);
        if (connect(senders[path], to->ai_addr, to->ai_addrlen)) err(1, "connect %s", own[2]);
        if (dialled) connect_back(receivers[path], senders[path]);
    }
    for (int turn = 0; turn < turns; turn++) {
        for (int path = 0; path < paths; path++) {
            double begun = nanoseconds();
            for (int packet = 0; packet < packets; packet++) {
                if (send(senders[path], payload, sizeof payload, 0) < 0) err(1, "send");
                if (recv(receivers[path], payload, sizeof payload, 0) < 0) err(1, "path %d", path);
                if (!is_answered[path]) continue;
                if (send(receivers[path], payload, sizeof payload, 0) < 0) err(1, "send");
                if (recv(senders[path], payload, sizeof payload, 0) < 0) err(1, "answer on path %d", path);
            }
            printf("%.1f ", (nanoseconds() - begun) / packets);
        }
        puts("");
    }
}
