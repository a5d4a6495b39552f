#include "http_api/openapi/comments.hpp"

#include <algorithm>
#include <cctype>
#include <sstream>
#include <string_view>

#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/descriptor_database.h>

namespace hive::gateway {
namespace {

class commented_schema {
 public:
  commented_schema() {
    const auto bytes = commented_descriptors();
    google::protobuf::FileDescriptorSet set;
    set.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
    google::protobuf::FieldOptions::descriptor()->file()->CopyTo(set.add_file());  // common.proto imports it
    for (const auto& file : set.file()) files_.Add(file);
  }

  [[nodiscard]] const google::protobuf::DescriptorPool& pool() const { return pool_; }

 private:
  google::protobuf::SimpleDescriptorDatabase files_;
  google::protobuf::DescriptorPool pool_{&files_};
};

const google::protobuf::DescriptorPool& commented_pool() {
  static const commented_schema schema;
  return schema.pool();
}

/// Joins wrapped lines. A line that starts with "- " stays an item of a list.
std::string unwrap_comment(const std::string& comment) {
  std::istringstream lines(comment);
  std::string text;
  for (std::string line; std::getline(lines >> std::ws, line);) {
    if (!text.empty()) text += line.starts_with("- ") ? '\n' : ' ';
    text += line;
  }
  return text;
}

/// Leaves out a closing remark on the binary form, and renames times as JSON does.
std::string comment_for_json(std::string text) {
  text.resize(std::min(text.find(" In protobuf,"), text.size()));
  constexpr std::string_view time_suffix = "_unix_ms";
  for (auto at = text.find(time_suffix); at != std::string::npos; at = text.find(time_suffix, at))
    text.replace(at, time_suffix.size(), "_at");
  return text;
}

std::string as_sentence(std::string text) {
  if (text.empty()) return text;
  const bool starts_with_field_name = text.find('_') < text.find(' ');
  if (!starts_with_field_name) text[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(text[0])));
  if (!text.ends_with('.')) text += '.';
  return text;
}

template <class Declaration>
std::string read_comment(const Declaration* declaration) {
  google::protobuf::SourceLocation place;
  if (declaration == nullptr || !declaration->GetSourceLocation(&place)) return {};
  return as_sentence(comment_for_json(unwrap_comment(place.leading_comments + place.trailing_comments)));
}

}  // namespace

std::string comment_of(const google::protobuf::Descriptor& type) {
  return read_comment(commented_pool().FindMessageTypeByName(type.full_name()));
}

std::string comment_of(const google::protobuf::FieldDescriptor& field) {
  return read_comment(commented_pool().FindFieldByName(field.full_name()));
}

std::string comment_of(const google::protobuf::EnumDescriptor& type) {
  return read_comment(commented_pool().FindEnumTypeByName(type.full_name()));
}

std::string comment_of(const google::protobuf::EnumValueDescriptor& value) {
  return read_comment(commented_pool().FindEnumValueByName(value.full_name()));
}

}  // namespace hive::gateway
