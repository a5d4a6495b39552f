#pragma once

#include <set>
#include <string>

#include <google/protobuf/descriptor.h>
#include <nlohmann/json.hpp>

namespace hive::gateway {

/// Describes messages as JSON schemas, and collects those of the messages that they consist of.
class type_describer {
 public:
  /// By name, for `components/schemas`.
  nlohmann::ordered_json schemas = nlohmann::ordered_json::object();

  /// A reference to the schema of the message.
  nlohmann::ordered_json message(const google::protobuf::Descriptor& type);
  nlohmann::ordered_json field(const google::protobuf::FieldDescriptor& one);
  /// Of one item, if the field is a list.
  nlohmann::ordered_json single(const google::protobuf::FieldDescriptor& one);

 private:
  std::set<const google::protobuf::Descriptor*> seen_;
};

/// A parameter; `where`: path, query or header.
nlohmann::ordered_json describe_parameter(const std::string& name, const char* where, nlohmann::ordered_json schema,
                                          const std::string& description = {});
/// The body of a request or an answer.
nlohmann::ordered_json describe_content(nlohmann::ordered_json schema, const char* type = "application/json");
/// The answer of that status, and what stands for all failures.
nlohmann::ordered_json describe_answers(unsigned status, nlohmann::ordered_json content);
/// An object that may have nothing but these.
nlohmann::ordered_json describe_object(nlohmann::ordered_json properties);

/// Describes what HTTP has besides the operations of the schema, or has in another form.
void describe_extra_routes(nlohmann::ordered_json& paths, type_describer& types);

}  // namespace hive::gateway
