#include "tests/integration/cluster/durable_load.hpp"

#include <algorithm>
#include <chrono>
#include <fstream>

#include "tests/integration/cluster/judge.hpp"

namespace hive::test {
namespace {

constexpr std::chrono::milliseconds function_pace{250};
constexpr std::chrono::seconds function_patience{120};
constexpr std::uint32_t function_attempts = 100;

}  // namespace

durable_load::durable_load(cluster& where) : connection_(where.connect()), thread_([this] { run(); }) {}

durable_load::~durable_load() {
  is_over_ = true;
  if (thread_.joinable()) thread_.join();
}

bool durable_load::send_signal(std::size_t place) {
  v1::SignalTaskRequest request;
  request.set_task_id(started_[place].value);
  request.set_name("go");
  request.set_value(std::to_string(place));
  request.set_idempotency_key("go");
  const auto sent = connection_->signal(request);
  // The function can have ended since a signal whose answer was lost. Its result tells whether that is so.
  return sent || sent.failure().code == errc::failed_precondition;
}

void durable_load::start_an_app() {
  // The next call makes up for one that fails.
  static_cast<void>(connection_->create_task(task_of("serve_workflows", function_attempts)));
}

void durable_load::run() {
  while (!is_over_) {
    start_an_app();
    auto spec = task_of("journaled");
    spec.set_payload("\"" + folder_.file("record") + "\"");
    spec.set_idempotency_key("journaled-" + std::to_string(started_.size()));
    spec.mutable_retry()->set_max_attempts(function_attempts);
    if (const auto created = connection_->create_task(spec)) started_.push_back(created->id);
    // Every other signal comes early, and the others while the function is suspended.
    while (started_.size() % 2 == 0 && signaled_ < started_.size() && send_signal(signaled_)) ++signaled_;
    eventually([this] { return is_over_.load(); }, function_pace);
  }
}

std::vector<std::string> durable_load::finish() {
  is_over_ = true;
  thread_.join();
  start_an_app();
  const auto deadline = std::chrono::steady_clock::now() + function_patience;
  while (signaled_ < started_.size() && std::chrono::steady_clock::now() < deadline) {
    if (send_signal(signaled_)) ++signaled_;
  }
  std::vector<std::string> wrong;
  for (std::size_t place = 0; place < started_.size(); ++place) {
    const auto left = std::chrono::ceil<milliseconds>(deadline - std::chrono::steady_clock::now());
    const auto task = connection_->wait_task(started_[place], std::max(left, milliseconds{1'000}));
    const std::string expected = "[1,2," + std::to_string(place) + R"(,1,true,true,"decline",true])";
    if (task && task->result().payload() == expected) continue;
    wrong.push_back("the function " + to_string(started_[place]) + " did not return " + expected + ": " +
                    (task ? task->result().payload() + task->status().reason_text() : to_string(task.failure())));
    if (!task) break;
  }
  std::ifstream record{folder_.file("record")};
  const auto repeated = judge::check_steps(record);
  wrong.insert(wrong.end(), repeated.begin(), repeated.end());
  return wrong;
}

}  // namespace hive::test
