#include "core/plan_validation/template_references.hpp"

#include <google/protobuf/descriptor.h>

#include "core/expr/json_template.hpp"
#include "core/expr/text_template.hpp"

namespace hive::core {
namespace {

std::vector<std::vector<std::string>> references_in_field(const std::string& text, bool is_json) {
  if (!is_json) {
    if (const auto parsed = expr::text_template::parse(text)) return parsed->references();
  } else if (expr::may_have_templates(text)) {
    if (const auto references = expr::check_json_template(text)) return *references;
  }
  return {};
}

}  // namespace

// NOLINTNEXTLINE(misc-no-recursion): no step contains a step
std::vector<std::vector<std::string>> template_references(const google::protobuf::Message& message) {
  using google::protobuf::FieldDescriptor;
  std::vector<std::vector<std::string>> found;
  const auto add = [&found](const auto& more) { found.insert(found.end(), more.begin(), more.end()); };
  const auto& read = *message.GetReflection();
  std::vector<const FieldDescriptor*> fields;
  read.ListFields(message, &fields);
  for (const FieldDescriptor* field : fields) {
    const bool is_list = field->is_repeated();
    for (int i = 0; i < (is_list ? read.FieldSize(message, field) : 1); ++i) {
      if (field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE)
        add(template_references(is_list ? read.GetRepeatedMessage(message, field, i)
                                        : read.GetMessage(message, field)));
      if (field->cpp_type() != FieldDescriptor::CPPTYPE_STRING) continue;
      const std::string text = is_list ? read.GetRepeatedString(message, field, i) : read.GetString(message, field);
      add(references_in_field(text, field->type() == FieldDescriptor::TYPE_BYTES));
    }
  }
  return found;
}

}  // namespace hive::core
