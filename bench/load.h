// What the load generators share: a thread for each client, which sends its next request when it has the answer to the last one.
//
// A generator prints "ready" when its clients are connected, and starts when it gets a line. So several of them start together.
// At the end it prints these lines, which bench/latency_load.py reads:
//
//   seconds S               from the start to the last answer
//   took MS COUNT           so many requests succeeded in about this time
//   refused COUNT MESSAGE   so many failed without an effect
//   unknown COUNT MESSAGE   so many failed, and may have had an effect
#pragma once

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace load {

using Clock = std::chrono::steady_clock;

constexpr int kKeys = 10'000;            // KEYS in latency_rows.py
constexpr double kBucketsPerE = 200;     // times are rounded to half a percent
constexpr std::size_t kBuckets = 6'000;  // up to hours, in nanoseconds

struct Failure {
  const char* outcome;  // "refused" or "unknown"
  std::string message;
};

struct Tally {
  std::vector<long> buckets = std::vector<long>(kBuckets);
  std::map<std::pair<std::string, std::string>, long> failures;
};

[[noreturn]] inline void fail(const std::string& message) {
  std::fprintf(stderr, "load: %s\n", message.c_str());
  std::exit(1);
}

// A Client has `std::optional<Failure> request(int key)`.
template <typename Client>
void drive(Client& client, Clock::time_point end, unsigned seed, Tally& tally) {
  std::mt19937 random(seed);
  for (auto begin = Clock::now(); begin < end;) {
    std::optional<Failure> failure = client.request(1 + static_cast<int>(random() % kKeys));
    const auto now = Clock::now();
    if (failure) {
      std::replace(failure->message.begin(), failure->message.end(), '\n', ' ');
      ++tally.failures[{failure->outcome, failure->message}];
    } else {
      const double ns = std::chrono::duration<double, std::nano>(now - begin).count();
      ++tally.buckets.at(static_cast<std::size_t>(std::lround(std::log(ns + 1) * kBucketsPerE)));
    }
    begin = now;
  }
}

inline void print(const std::vector<Tally>& tallies) {
  for (std::size_t bucket = 0; bucket < kBuckets; ++bucket) {
    long count = 0;
    for (const Tally& tally : tallies) count += tally.buckets[bucket];
    if (count > 0) std::printf("took %.6f %ld\n", std::exp(static_cast<double>(bucket) / kBucketsPerE) / 1e6, count);
  }
  for (const Tally& tally : tallies) {
    for (const auto& [what, count] : tally.failures)
      std::printf("%s %ld %s\n", what.first.c_str(), count, what.second.c_str());
  }
}

template <typename Clients>
void run(Clients& clients, double seconds) {
  std::vector<Tally> tallies(clients.size());
  std::puts("ready");
  std::fflush(stdout);
  if (std::getchar() == EOF) fail("the input ended before the start");
  const auto begin = Clock::now();
  const auto end = begin + std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(seconds));
  std::vector<std::thread> threads;
  for (unsigned at = 0; at < clients.size(); ++at) {
    threads.emplace_back(
        [&, at] { drive(clients[at], end, static_cast<unsigned>(getpid()) * 1000 + at, tallies[at]); });
  }
  for (std::thread& thread : threads) thread.join();
  std::printf("seconds %f\n", std::chrono::duration<double>(Clock::now() - begin).count());
  print(tallies);
  std::fflush(stdout);
}

}  // namespace load
