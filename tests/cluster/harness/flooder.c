// Strangers for test_flood.py: connects to the given ports at a steady rate, until its standard input ends. One thread.
//
//   flooder RATE FIRST_SOURCE SOURCES MESSAGES HOST:PORT...
//
// RATE is per second and port. The strangers come from SOURCES addresses of this machine, from FIRST_SOURCE on.
// MESSAGES are in hex, with commas between them; "-" is silence. Each stranger sends one and stays until it is closed.
// A byte on standard input asks for a line: for each port, how many connections were established since the start.
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum {
  kListMax = 8,           // targets, and messages
  kMessageSizeMax = 512,  // more than a greeting
  kOpenMax = 8192,        // leaves most local ports to other programs
  kRoundsMax = 32,        // in one turn; a round is one connection to each target
  kEventsMax = 1024,      // more than a turn causes
};

static struct Target {
  struct sockaddr_in address;
  unsigned long established;
} targets[kListMax];
static struct Message {
  unsigned char bytes[kMessageSizeMax];
  size_t size;
} messages[kListMax];
static struct Stranger {
  struct Target* target;          // null once it is counted
  const struct Message* message;  // null: the socket is spare
} strangers[kOpenMax];            // by descriptor
static int spare[kOpenMax];
static size_t target_count, message_count, spare_count;
static int poller;

static void need(int condition, const char* what) {
  if (condition) return;
  fprintf(stderr, "flooder: expected %s\n", what);
  exit(2);
}

static double now_s(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static void add_target(char* text) {
  const char* host = strsep(&text, ":");
  need(text != NULL && target_count < kListMax, "a few HOST:PORT");
  targets[target_count++].address = (struct sockaddr_in){
      .sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(text)), .sin_addr = {inet_addr(host)}};
}

static void add_message(const char* hex) {
  need(message_count < kListMax && strlen(hex) / 2 <= kMessageSizeMax, "a few short messages");
  struct Message* message = &messages[message_count++];
  message->size = strlen(hex) / 2;
  for (size_t i = 0; i < message->size; ++i) need(sscanf(hex + 2 * i, "%2hhx", &message->bytes[i]) == 1, "hex");
}

// Sockets are used again: making one costs about as much as a connection. -1: too many are open.
static int take_socket(void) {
  if (spare_count > 0) {
    const int fd = spare[--spare_count];
    const struct sockaddr nowhere = {.sa_family = AF_UNSPEC};
    need(connect(fd, &nowhere, sizeof nowhere) == 0, "a socket to disconnect");
    return fd;
  }
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  if (fd < 0) return -1;
  const int on = 1;
  const struct linger reset = {1, 0};  // or the kernel keeps the last connections for a minute
  setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
  setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on);
  struct epoll_event event = {.events = EPOLLOUT | EPOLLRDHUP | EPOLLET, .data.fd = fd};
  need(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event) == 0, "to watch a socket");
  return fd;
}

static void dial(uint32_t source, struct Stranger stranger) {
  const int fd = take_socket();
  if (fd < 0) return;
  const struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr = {htonl(source)}};
  need(bind(fd, (const struct sockaddr*)&from, sizeof from) == 0, "source addresses of this machine");
  strangers[fd] = stranger;
  if (connect(fd, (const struct sockaddr*)&stranger.target->address, sizeof from) != 0 && errno != EINPROGRESS)
    close(fd);
}

static void on_event(int fd, uint32_t events) {
  struct Stranger* stranger = &strangers[fd];
  if (stranger->target != NULL) {
    // Only an established connection can be reset. A closed port gives ECONNREFUSED.
    if (send(fd, stranger->message->bytes, stranger->message->size, MSG_NOSIGNAL) >= 0 || errno == ECONNRESET)
      ++stranger->target->established;
    stranger->target = NULL;
  }
  if (stranger->message != NULL && (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR))) {
    stranger->message = NULL;
    spare[spare_count++] = fd;
  }
}

static void on_input(void) {
  char byte;
  if (read(STDIN_FILENO, &byte, 1) != 1) exit(0);
  for (size_t i = 0; i < target_count; ++i) printf("%lu%c", targets[i].established, i + 1 < target_count ? ' ' : '\n');
  fflush(stdout);
}

int main(int argc, char** argv) {
  need(argc > 5 && atoi(argv[1]) > 0 && atoi(argv[3]) > 0, "RATE FIRST_SOURCE SOURCES MESSAGES HOST:PORT...");
  const double interval_s = 1.0 / atoi(argv[1]);
  const uint32_t first_source = ntohl(inet_addr(argv[2])), source_count = (uint32_t)atoi(argv[3]);
  while (argv[4] != NULL) add_message(strsep(&argv[4], ","));
  for (int i = 5; i < argc; ++i) add_target(argv[i]);

  struct rlimit limit;
  getrlimit(RLIMIT_NOFILE, &limit);
  limit.rlim_cur = limit.rlim_max < kOpenMax ? limit.rlim_max : kOpenMax;
  need(setrlimit(RLIMIT_NOFILE, &limit) == 0, "to set the limit of descriptors");
  poller = epoll_create1(0);
  struct epoll_event events[kEventsMax] = {{.events = EPOLLIN, .data.fd = STDIN_FILENO}};
  need(epoll_ctl(poller, EPOLL_CTL_ADD, STDIN_FILENO, events) == 0, "a pipe or a terminal as standard input");

  double due_s = now_s();
  for (uint32_t round = 0;;) {
    const double time_s = now_s();
    if (due_s < time_s - 0.1) due_s = time_s - 0.1;  // a longer pause is not made up for
    for (int i = 0; i < kRoundsMax && due_s <= time_s; ++i, ++round, due_s += interval_s) {
      for (size_t k = 0; k < target_count; ++k)
        dial(first_source + round % source_count, (struct Stranger){&targets[k], &messages[round % message_count]});
    }
    const int count = epoll_wait(poller, events, kEventsMax, 0);
    for (int i = 0; i < count; ++i) {
      if (events[i].data.fd == STDIN_FILENO) {
        on_input();
      } else {
        on_event(events[i].data.fd, events[i].events);
      }
    }
    if (due_s > now_s()) poll(NULL, 0, 1);  // cheaper than waking for every event
  }
}
