// What the load generators share: a thread for each client, which sends its next request when it has the answer to the last one.
//
// A generator's arguments begin with CLIENTS SECONDS PAUSE_MS. A client's requests are due 0.5 to 1.5 times PAUSE_MS apart, so a slower
// system gets the same load, as with pgbench --rate. A client that has a reading request sends it four times out of five,
// unless the plan has a write_chance.
//
// A generator prints "ready" when its clients are connected, and starts when it gets a line. So several of them start together.
// At the end it prints these lines, which bench/latency_load.py reads:
//
//   seconds S               from the start to the last answer
//   took MS COUNT           so many requests succeeded in about this time
//   reads COUNT             so many of those were the reading request
//   read_took MS COUNT      like "took", for the reading request alone; optional
//   refused COUNT MESSAGE   so many failed without an effect; "a read: " marks the reading request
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

constexpr int kKeys = 10'000;              // KEYS in workload/schema.py
constexpr double kBucketsPerE = 200;       // times are rounded to half a percent
constexpr std::size_t kBuckets = 6'000;    // up to hours, in nanoseconds
constexpr unsigned kRequestsPerWrite = 5;  // REQUESTS_PER_WRITE in latency_rows.py

enum class Request { kMain, kRead };

struct Plan {
  explicit Plan(char** words)
      : clients(std::stoul(words[1])), duration(std::stod(words[2])), pause(std::stod(words[3])) {}

  std::size_t clients;
  std::chrono::duration<double> duration;
  std::chrono::duration<double, std::milli> pause;
  double write_chance = 0;  // above 0: the probability of the main request, so that no system can learn a pattern
};

struct Failure {
  const char* outcome;  // "refused" or "unknown"
  std::string message;
};

struct Tally {
  std::vector<long> buckets = std::vector<long>(kBuckets);
  std::vector<long> read_buckets = std::vector<long>(kBuckets);
  std::map<std::pair<std::string, std::string>, long> failures;
  long reads = 0;
};

[[noreturn]] inline void fail(const std::string& message) {
  std::fprintf(stderr, "load: %s\n", message.c_str());
  std::exit(1);
}

// A Client has `bool has_read()` and `std::optional<Failure> request(Request, int key)`.
template <typename Client>
void drive(Client& client, const Plan& plan, Clock::time_point end, unsigned seed, Tally& tally) {
  std::mt19937 random(seed);
  std::uniform_real_distribution<double> jitter(0.5, 1.5);
  std::bernoulli_distribution chance(plan.write_chance);
  auto begin = Clock::now();
  auto due = begin;
  for (auto number = random();; ++number) {
    if (plan.pause.count() > 0) {
      due += std::chrono::duration_cast<Clock::duration>(plan.pause * jitter(random));
      std::this_thread::sleep_until(std::min(due, end));  // tidy: allow(sleep) the load is light
      begin = Clock::now();
    }
    if (begin >= end) return;
    const bool writes = plan.write_chance > 0 ? chance(random) : number % kRequestsPerWrite == 0;
    const Request request = client.has_read() && !writes ? Request::kRead : Request::kMain;
    std::optional<Failure> failure = client.request(request, 1 + static_cast<int>(random() % kKeys));
    const auto now = Clock::now();
    if (failure) {
      std::replace(failure->message.begin(), failure->message.end(), '\n', ' ');
      if (request == Request::kRead) failure = Failure{"refused", "a read: " + failure->message};
      ++tally.failures[{failure->outcome, failure->message}];
    } else {
      const double ns = std::chrono::duration<double, std::nano>(now - begin).count();
      const auto bucket = static_cast<std::size_t>(std::lround(std::log(ns + 1) * kBucketsPerE));
      ++tally.buckets.at(bucket);
      if (request == Request::kRead) {
        ++tally.reads;
        ++tally.read_buckets.at(bucket);
      }
    }
    begin = now;
  }
}

inline void print(const std::vector<Tally>& tallies) {
  for (std::size_t bucket = 0; bucket < kBuckets; ++bucket) {
    long count = 0;
    long reads = 0;
    for (const Tally& tally : tallies) {
      count += tally.buckets[bucket];
      reads += tally.read_buckets[bucket];
    }
    const double ms = std::exp(static_cast<double>(bucket) / kBucketsPerE) / 1e6;
    if (count > 0) std::printf("took %.6f %ld\n", ms, count);
    if (reads > 0) std::printf("read_took %.6f %ld\n", ms, reads);
  }
  for (const Tally& tally : tallies) {
    std::printf("reads %ld\n", tally.reads);
    for (const auto& [what, count] : tally.failures)
      std::printf("%s %ld %s\n", what.first.c_str(), count, what.second.c_str());
  }
}

template <typename Clients>
void run(Clients& clients, const Plan& plan) {
  std::vector<Tally> tallies(clients.size());
  std::puts("ready");
  std::fflush(stdout);
  if (std::getchar() == EOF) fail("the input ended before the start");
  const auto begin = Clock::now();
  const auto end = begin + std::chrono::duration_cast<Clock::duration>(plan.duration);
  std::vector<std::thread> threads;
  for (unsigned at = 0; at < clients.size(); ++at) {
    threads.emplace_back(
        [&, at] { drive(clients[at], plan, end, static_cast<unsigned>(getpid()) * 1000 + at, tallies[at]); });
  }
  for (std::thread& thread : threads) thread.join();
  std::printf("seconds %f\n", std::chrono::duration<double>(Clock::now() - begin).count());
  print(tallies);
  std::fflush(stdout);
}

}  // namespace load
