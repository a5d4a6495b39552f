#include "wire/schema/operations.hpp"

#include <algorithm>
#include <map>

#include <google/protobuf/empty.pb.h>

#include "hive/v1/services.pb.h"

namespace hive::schema {
namespace {

std::vector<operation> read_services() {
  std::vector<operation> all;
  const auto& file = *v1::Services::descriptor()->file();
  for (int i = 0; i < file.dependency_count(); ++i) {
    const auto& service = *file.dependency(i)->service(0);
    const std::string& through = service.options().GetExtension(v1::reached_through);
    for (int k = 0; k < service.method_count(); ++k) {
      const auto& method = *service.method(k);
      operation one;
      one.name = method.name();
      one.front = through.empty() ? service.name() : through;
      one.request = method.input_type();
      const bool has_answer = method.output_type() != google::protobuf::Empty::descriptor();
      one.response = has_answer ? method.output_type() : nullptr;
      one.rules = method.options().GetExtension(v1::operation);
      all.push_back(std::move(one));
    }
  }
  return all;
}

}  // namespace

const std::vector<operation>& operations() {
  // Never destroyed, like the map below, because a client may make calls while its process exits.
  static const auto& all = *new auto(read_services());
  return all;
}

const operation* find_operation(const google::protobuf::Descriptor& request) {
  static const auto& by_request = *new auto([] {
    std::map<const google::protobuf::Descriptor*, const operation*> map;
    for (const auto& one : operations()) map.emplace(one.request, &one);
    return map;
  }());
  const auto found = by_request.find(&request);
  return found == by_request.end() ? nullptr : found->second;
}

}  // namespace hive::schema
