// One of several plugins of a process that each use hive.
#include <hive/v1/task.pb.h>
#include <hive/client/worker.hpp>

extern "C" bool use_hive() {
  hive::worker nameless({});
  return !nameless.start() && hive::v1::TaskSpec::descriptor()->name() == "TaskSpec";
}
