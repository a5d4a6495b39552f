#include "base/type_module.hpp"

#include "base/spec_hints.hpp"

namespace hive {

bool has_type_modules(const google::protobuf::Message& message) {
  return any_task_spec(message, [](const v1::TaskSpec& spec) {
    return !spec.type_module().empty() || !spec.cache().source_hash().empty();
  });
}

void clear_type_modules(google::protobuf::Message& message) {
  for_each_task_spec(message, [](v1::TaskSpec& spec) {
    if (spec.has_cache()) spec.mutable_cache()->clear_source_hash();
    spec.clear_type_module();
  });
}

}  // namespace hive
