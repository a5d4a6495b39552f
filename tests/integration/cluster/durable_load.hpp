#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "tests/integration/cluster/cluster_fixture.hpp"

namespace hive::test {

/// Durable functions that use every kind of entry while nodes and workers fail. The workers record each run of a step
/// and each value that it returned, and the judge checks that.
class durable_load {
 public:
  explicit durable_load(cluster& where);
  ~durable_load();
  durable_load(const durable_load&) = delete;
  durable_load& operator=(const durable_load&) = delete;

  /// Stops the load, waits until its functions have ended, and returns the violations.
  std::vector<std::string> finish();
  /// Valid after finish().
  [[nodiscard]] std::size_t functions() const { return started_.size(); }

 private:
  void run();
  /// Makes one of the test workers serve the workflows too. A worker that has been killed needs that again.
  void start_an_app();
  /// Returns false unless the signal is acknowledged. Sending it again does no harm.
  bool send_signal(std::size_t place);

  std::shared_ptr<client> connection_;
  temporary_folder folder_;
  std::vector<task_id> started_;
  std::size_t signaled_ = 0;
  std::atomic<bool> is_over_{false};
  std::thread thread_;
};

}  // namespace hive::test
