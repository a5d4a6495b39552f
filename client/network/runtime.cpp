#include "client/network/runtime.hpp"

#include <array>
#include <atomic>
#include <cerrno>
#include <exception>
#include <random>
#include <string_view>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

#include <caf/io/basp_broker.hpp>
#include <caf/io/middleman.hpp>
#include <caf/io/network/multiplexer.hpp>
#include <caf/scheduler/abstract_coordinator.hpp>

#include <spdlog/logger.h>

#include "base/hex_text.hpp"
#include "client/network/forks.hpp"
#include "client/network/threads.hpp"
#include "config/logging.hpp"

namespace hive {
namespace {

/// Runs an actor that a message wakes on the sender's thread, if the actor calls that message brief (io_actor). A
/// node's network thread does the same, to save a change of threads.
class calling_thread final : public caf::execution_unit {
 public:
  using execution_unit::execution_unit;

  void exec_later(caf::resumable* job) override {
    constexpr std::size_t messages_max = 16;
    if (job->subtype() != caf::resumable::io_actor || job->resume(this, messages_max) == caf::resumable::resume_later)
      return system().scheduler().enqueue(job);
    intrusive_ptr_release(job);
  }
};

/// Throws call_error unless the descriptors that CAF needs are free, because CAF would end the process. Also fills
/// closed standard descriptors with ones that can be neither read nor written: the program's output would otherwise
/// go into a pipe or socket of the library.
void prepare_descriptors() {
  constexpr std::size_t needed = 3;  // an epoll and a pipe
  std::vector<int> spare;
  int failure = 0;
  while (spare.size() < needed && failure == 0) {
    const int opened = ::open("/", O_PATH | O_CLOEXEC);
    if (opened < 0) failure = errno;
    if (opened > STDERR_FILENO) spare.push_back(opened);
  }
  for (const int one : spare) ::close(one);
  if (failure == EMFILE || failure == ENFILE)
    throw call_error({errc::resource_exhausted, "hive cannot start, because too many files are open", {}});
}

}  // namespace

void run_callback(const std::function<void()>& job) {
  const service_thread mark;
  try {
    job();
  } catch (const std::exception& failure) {
    config::logger("client")->error("a message could not be handled: {}", failure.what());
  }
}

std::shared_ptr<runtime> runtime::instance() {
  // Never destroyed: not by one of its own threads, and not at exit either, when CAF's thread-local logger of the main
  // thread is gone already and would be released a second time. Its threads thus outlive the static destructors, so
  // the statics that they use are never destroyed either.
  static const auto* const shared = new std::shared_ptr<runtime>(std::make_shared<runtime>());
  return *shared;
}

runtime::runtime() : runtime(host{}) { system(); }

runtime::runtime(host node)
    : host_(std::move(node)),
      host_unit_(std::make_unique<calling_thread>(host_.system)),
      timers_(std::make_unique<timer_queue>()),
      incarnation_(random_number()) {
  watch_forks();
}

runtime::~runtime() {
  background_.reset();
  timers_.reset();
}

caf::actor_system& runtime::system() {
  std::call_once(system_once_, [this] {
    prepare_descriptors();
    const blocked_signals inherited_by_caf_threads;
    config_ = std::make_unique<system_config>(2);
    system_ = std::make_unique<caf::actor_system>(*config_);
    harden(*system_);
  });
  return *system_;
}

caf::actor runtime::basp() { return system().middleman().named_broker<caf::io::basp_broker>(caf::atom("BASP")); }

void runtime::post(std::function<void()> job) {
  auto guarded = [job = std::move(job)] { run_callback(job); };
  host_.post ? host_.post(std::move(guarded)) : system().middleman().backend().post(std::move(guarded));
}

timer_queue& runtime::background() {
  std::call_once(background_once_,
                 [this] { background_ = std::make_unique<timer_queue>(timer_queue::patience::much); });
  return *background_;
}

std::uint64_t random_number() {
  thread_local std::mt19937_64 source = [] {
    std::random_device device;
    std::array<std::uint32_t, 8> seed{};
    for (auto& word : seed) word = device();
    std::seed_seq sequence(seed.begin(), seed.end());
    return std::mt19937_64(sequence);
  }();
  return source();
}

std::string unique_key() {
  static const auto& start = *new std::string(to_hex(random_number(), 16) + to_hex(random_number(), 4));
  static std::atomic<std::uint64_t> count{0};
  return start + to_hex(count.fetch_add(1, std::memory_order_relaxed), 12);
}

}  // namespace hive
