#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <google/protobuf/descriptor.h>

#include "hive/v1/operation.pb.h"

namespace hive::schema {

/// One operation as the service blocks of proto/hive/v1/services/ say it.
struct operation {
  std::string name;   // "CreateTasks"
  std::string front;  // "TaskManager": the service whose actor receives the request
  const google::protobuf::Descriptor* request = nullptr;
  const google::protobuf::Descriptor* response = nullptr;  // nullptr: it has no answer
  v1::Operation rules;
};

/// All of them, in the order of the file. Made at the first call; thread-safe.
const std::vector<operation>& operations();

/// The operation that takes this message; nullptr: none does.
const operation* find_operation(const google::protobuf::Descriptor& request);

}  // namespace hive::schema
