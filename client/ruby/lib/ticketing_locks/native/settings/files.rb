# frozen_string_literal: true

module Ticketing
  module Native
    # A value that is made of files, and follows their changes.
    class Files
      # What pipes have said, by device and inode. A pipe is empty after one reading, also for a forked process.
      @pipes = {}

      class << self
        # Returns the content of a file or pipe. The error does not show the path, which may be a misplaced secret.
        def read(path, limit_bytes)
          status = File.stat(path)
          content = @pipes[[status.dev, status.ino]] if status.pipe?
          content ||= File.open(path, "rb") { |file| file.read(limit_bytes + 1) } || "".b
          @pipes[[status.dev, status.ino]] = content if status.pipe?
          raise SettingError, "the file is longer than #{limit_bytes >> 10} KiB" if content.bytesize > limit_bytes

          content
        rescue SystemCallError => e
          raise SettingError, "cannot read the file: #{e.class.new.message}#{advice(path)}", cause: nil
        end

        private

        def advice(path)
          return " (this is PEM text: give the path of a file that holds it)" if path.start_with?("-----BEGIN")

          path.match?(/\A~|[$%]/) ? " (~, $ and % were not expanded: write the whole path)" : ""
        end
      end

      # +paths+ has the file of each variable. The block makes the value from their contents, by variable.
      def initialize(paths, limit_bytes, &parse)
        # The process may change its directory. File.absolute_path would drop a ".." that follows a symbolic link.
        @paths = paths.transform_values { |path| File.absolute_path?(path) ? path : File.join(Dir.pwd.b, path) }
        @limit_bytes = limit_bytes
        @parse = parse
        @contents = read(paths)
        @value = SettingError.about(paths.keys.join(", ")) { parse.call(@contents) }
      end

      # Reads the files again. While one of them cannot be used, the last value stays. A pipe is read only once.
      def latest
        return @value unless @paths.each_value.all? { |path| File.file?(path) }

        contents = read(@paths)
        @value = @parse.call(contents) unless contents == @contents
        @contents = contents
        @value
      rescue SettingError
        @value
      end

      private

      def read(paths)
        paths.to_h { |name, path| [name, SettingError.about(name) { Files.read(path, @limit_bytes) }] }
      end
    end
  end
end
