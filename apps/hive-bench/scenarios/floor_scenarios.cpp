// What the machine charges for the parts that every request consists of, without any of hive around them.
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/io/middleman.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/send.hpp>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>

#include "apps/hive-bench/latency_histogram.hpp"
#include "apps/hive-bench/nodes/child.hpp"
#include "apps/hive-bench/scenarios.hpp"
#include "wire/messages/system_config.hpp"

namespace hive::bench {
namespace {

using std::chrono::steady_clock;

constexpr std::size_t append_bytes = 400;

/// `action`, --count times; each of them is `parts` of what is measured.
template <class Action>
latency_histogram measure(const bench_options& options, const Action& action, int parts = 1) {
  for (std::uint64_t i = 0; i < options.warm_up; ++i) action();
  latency_histogram samples;
  for (std::uint64_t i = 0; i < options.count; ++i) {
    const auto begin = steady_clock::now();
    action();
    samples.add((steady_clock::now() - begin).count() / parts);
  }
  return samples;
}

void expect(bool is_done, const char* what) {
  if (!is_done) throw std::runtime_error(std::string{"the disk test failed to "} + what);
}

/// Behind each other into a file that has its length already: a database's log at its best.
latency_histogram measure_appends(const bench_options& options) {
  const run_folder folder(options.folder);
  const int file = ::open((folder.path() / "log").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  expect(file >= 0, "open a file");
  const std::array<char, append_bytes> zeros{};
  std::array<char, append_bytes> record{};
  record.fill('x');
  for (std::uint64_t i = 0; i < options.warm_up + options.count; ++i)
    expect(::write(file, zeros.data(), zeros.size()) == append_bytes, "write");
  expect(::fsync(file) == 0, "sync");
  off_t end = 0;
  auto samples = measure(options, [&] {
    expect(::pwrite(file, record.data(), record.size(), end) == append_bytes, "write");
    expect(::fdatasync(file) == 0, "sync");
    end += append_bytes;
  });
  ::close(file);
  return samples;
}

/// An actor that ends with its scope, however that is left: its system waits for it.
struct scoped_end {
  caf::actor actor;
  ~scoped_end() { caf::anon_send_exit(actor, caf::exit_reason::user_shutdown); }
};

/// One small message there and one back between two actor systems over loopback.
latency_histogram measure_requests(const bench_options& options) {
  system_config there_config;
  system_config here_config;
  caf::actor_system there{there_config};
  caf::actor_system here{here_config};
  const auto echo = there.spawn([]() -> caf::behavior { return {[](std::uint64_t value) { return value; }}; });
  const scoped_end ends{echo};
  const auto port = there.middleman().publish(echo, 0, "127.0.0.1");
  if (!port) throw std::runtime_error("cannot listen on loopback");
  const auto reached = here.middleman().remote_actor("127.0.0.1", *port);
  if (!reached) throw std::runtime_error("cannot connect over loopback");
  caf::scoped_actor self{here};
  auto samples = measure(options, [&] {
    self->request(*reached, std::chrono::seconds{10}, std::uint64_t{1})
        .receive([](std::uint64_t) {}, [](const caf::error&) { throw std::runtime_error("no answer over loopback"); });
  });
  return samples;
}

/// From one thread to another that sleeps.
latency_histogram measure_switches(const bench_options& options) {
  std::mutex mutex;
  std::condition_variable changed;
  bool is_there = false;
  bool is_over = false;
  std::thread other([&] {
    std::unique_lock lock(mutex);
    for (;;) {
      changed.wait(lock, [&] { return is_there || is_over; });
      if (is_over) return;
      is_there = false;
      changed.notify_one();
    }
  });
  const auto there_and_back = [&] {
    std::unique_lock lock(mutex);
    is_there = true;
    changed.notify_one();
    changed.wait(lock, [&] { return !is_there; });
  };
  auto samples = measure(options, there_and_back, 2);
  {
    const std::lock_guard lock(mutex);
    is_over = true;
  }
  changed.notify_one();
  other.join();
  return samples;
}

}  // namespace

figures run_floor(const bench_options& options, const progress&) {
  figures taken;
  add_latencies(taken, "floor_append", measure_appends(options));
  add_latencies(taken, "floor_request", measure_requests(options));
  add_latencies(taken, "floor_switch", measure_switches(options));
  return taken;
}

}  // namespace hive::bench
